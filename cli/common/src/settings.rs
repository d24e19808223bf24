//! The settings types of [`klamm_net_client::config`], with the [`Failure`] that commands end with as their error.

use klamm_net_client::config::{SettingsError, SettingsErrorKind};

use crate::exit::{Exit, Failure};

/// Not a `From`: a second implementation would make the error type of `?` ambiguous in existing programs.
/// The failure that a command ends with.
pub fn failure(error: SettingsError) -> Failure {
    let exit = if error.kind == SettingsErrorKind::Invalid { Exit::Usage } else { Exit::Failure };
    Failure::new(exit, error.what, error.why).next(error.next)
}

/// Makes a tuple struct dereference to its field, and gives it those methods of the field that can fail.
macro_rules! forward {
    ($outer:ident => $inner:ty { $(fn $name:ident($($argument:ident: $type:ty),*) -> $output:ty;)* }) => {
        impl std::ops::Deref for $outer {
            type Target = $inner;

            fn deref(&self) -> &$inner {
                &self.0
            }
        }

        impl $outer {
            $(
                #[doc = concat!("As `", stringify!($name), "` of the type that this dereferences to.")]
                pub fn $name(&self, $($argument: $type),*) -> Result<$output, $crate::exit::Failure> {
                    self.0.$name($($argument),*).map_err($crate::settings::failure)
                }
            )*
        }
    };
}

pub(crate) use forward;
