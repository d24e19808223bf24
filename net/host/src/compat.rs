//! The store files of earlier versions, which are redb databases with one table.

pub(crate) use reader::import;

#[cfg(not(feature = "import-redb"))]
mod reader {
    use klamm_service::{Store, StoreError};

    pub(crate) fn import(_: &std::path::Path, _: &mut dyn Store) -> Result<(), StoreError> {
        let why =
            "an earlier version has written it; open it once with the feature `import-redb` of klamm-host";
        Err(StoreError::Io(why.into()))
    }
}

#[cfg(feature = "import-redb")]
mod reader {
    use std::io::ErrorKind::{InvalidData, UnexpectedEof};
    use std::path::Path;

    use klamm_service::{Store, StoreError};
    use redb::{Database, ReadableDatabase as _, ReadableTable as _, TableDefinition, TableError};

    use crate::store::{rename, set_aside};

    const TABLE: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("entries");
    /// Uncommitted writes wait in memory, and the file can be larger than that.
    const COMMIT_BYTES: usize = 16 << 20;

    /// Replaces the contents of `store` by those of `file`. The rename comes last, so an interrupted import is repeated.
    pub(crate) fn import(file: &Path, store: &mut dyn Store) -> Result<(), StoreError> {
        // It is opened for writing, because the file of a killed process needs a repair.
        let database = match Database::builder().set_cache_size(COMMIT_BYTES).create(file).map_err(convert) {
            Err(StoreError::Corrupt(reason)) => {
                return set_aside(file, &file.with_extension("corrupt"), &reason);
            }
            opened => opened?,
        };

        store.reset()?;
        copy(&database, store)?;
        drop(database);
        rename(file, &file.with_added_extension("imported"))
    }

    fn copy(database: &Database, store: &mut dyn Store) -> Result<(), StoreError> {
        let table = match database.begin_read().map_err(convert)?.open_table(TABLE) {
            Err(TableError::TableDoesNotExist(_)) => return Ok(()),
            opened => opened.map_err(convert)?,
        };

        let mut uncommitted = 0;
        for entry in table.iter().map_err(convert)? {
            let (key, value) = entry.map_err(convert)?;
            store.put(key.value(), value.value())?;
            uncommitted += key.value().len() + value.value().len();
            if uncommitted >= COMMIT_BYTES {
                store.commit()?;
                uncommitted = 0;
            }
        }
        store.commit()
    }

    fn convert(error: impl Into<redb::Error>) -> StoreError {
        let error = error.into();
        let is_corrupt = match &error {
            redb::Error::Corrupted(_) => true,
            redb::Error::Io(error) => matches!(error.kind(), InvalidData | UnexpectedEof),
            _ => false,
        };
        let reason = error.to_string().into();
        if is_corrupt { StoreError::Corrupt(reason) } else { StoreError::Io(reason) }
    }
}
