//! Quotas of clients are set and taken back.

use alloc::format;
use alloc::vec::Vec;
use core::net::IpAddr;

use klamm_wire::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use klamm_wire::messages::alter_client_quotas_response;
use klamm_wire::messages::{AlterClientQuotasRequest, AlterClientQuotasResponse};
use klamm_wire::metadata_records::{ClientQuotaRecord, MetadataRecord, client_quota_record};
use klamm_wire::{ErrorCode, F64, Str};

use super::{Controller, ControllerAnswer, Outcome, Refusal};
use crate::quota::{
    CONNECTED, CONSUMED, Charge, Entity, MUTATED, Mutations, PRODUCED, Part, TooMany, WORKED,
};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::Timestamp;

/// Counts the partitions that a request creates or deletes, if they are somebody's quota.
pub(super) struct Meter<'a> {
    pub(super) of: Option<(&'a mut Mutations, Charge)>,
    pub(super) now: Timestamp,
}

impl Meter<'_> {
    /// These partitions are about to change.
    ///
    /// Kafka: `ControllerRequestContext.applyPartitionChangeQuota`.
    pub(super) fn take(&mut self, partitions: usize) -> Result<(), Refusal> {
        let Some((mutations, charge)) = &mut self.of else { return Ok(()) };
        mutations.take(self.now, charge, partitions).map_err(|TooMany| {
            Refusal::new(ErrorCode::THROTTLING_QUOTA_EXCEEDED, "The throttling quota has been exceeded.")
        })
    }

    /// For how many milliseconds the client has to wait.
    pub(super) fn late_ms(&mut self) -> i32 {
        let Some((mutations, charge)) = &mut self.of else { return 0 };
        i32::try_from(mutations.late(self.now, charge).as_millis()).unwrap_or(i32::MAX)
    }
}

impl Controller {
    /// Changes quotas, entity by entity.
    ///
    /// Kafka: `ClientQuotaControlManager.alterClientQuotas`.
    pub(super) fn alter_quotas(&self, request: &AlterClientQuotasRequest) -> Outcome {
        let mut records = Vec::new();
        let mut seen = SortedSet::new();
        let mut entries = Vec::with_capacity(request.entries.len());
        for entry in &request.entries {
            let (mut error_code, mut error_message) = (ErrorCode::NONE, None);
            match self.alter_quota(entry, &mut seen) {
                Ok(changes) => records.extend(changes),
                Err(refusal) => (error_code, error_message) = (refusal.code, refusal.text()),
            }
            let entity = entry.entity.iter().map(|part| alter_client_quotas_response::EntityData {
                entity_type: part.entity_type.clone(),
                entity_name: part.entity_name.clone(),
            });
            let entity = entity.collect();
            entries.push(alter_client_quotas_response::EntryData { error_code, error_message, entity });
        }
        if request.validate_only {
            records.clear();
        }
        (
            records,
            ControllerAnswer::Response(AlterClientQuotasResponse { throttle_time_ms: 0, entries }.into()),
        )
    }

    fn alter_quota(
        &self,
        entry: &EntryData,
        seen: &mut SortedSet<Entity>,
    ) -> Result<Vec<MetadataRecord>, Refusal> {
        let entity = check_entity(&entry.entity)?;
        if !seen.insert(entity.clone()) {
            return Err(invalid("Ignoring duplicate entity"));
        }
        let mut changes: SortedMap<&Str, Option<F64>> = SortedMap::new();
        for OpData { key, value, remove } in &entry.ops {
            let value = (!remove).then_some(*value);
            if let Some(value) = value {
                check_value(&entity, key, value.get())?;
            }
            if changes.insert(key, value).is_some() {
                return Err(invalid(format!("Duplicate quota key {key}")));
            }
        }
        changes.retain(|key, value| self.image.quotas().get(&entity, key) != *value);
        let record = |(key, value): (&Str, Option<F64>)| {
            let parts = entity.parts().map(|(entity_type, name)| client_quota_record::EntityData {
                entity_type: entity_type.into(),
                entity_name: name.cloned(),
            });
            let (remove, value) = (value.is_none(), value.unwrap_or(F64::ZERO));
            ClientQuotaRecord { entity: parts.collect(), key: key.clone(), value, remove }.into()
        };
        Ok(changes.into_iter().map(record).collect())
    }
}

fn invalid(message: impl Into<alloc::string::String>) -> Refusal {
    Refusal::new(ErrorCode::INVALID_REQUEST, message)
}

fn check_entity(parts: &[EntityData]) -> Result<Entity, Refusal> {
    let mut entity = Entity::default();
    for EntityData { entity_type, entity_name } in parts {
        let Some(part) = entity.part(entity_type) else {
            return Err(invalid(format!("Unhandled client quota entity type: {entity_type}")));
        };
        if *part != Part::Absent {
            return Err(invalid(format!(
                "Invalid client quota entity, duplicate entity entry {entity_type}"
            )));
        }
        if entity_name.as_ref().is_some_and(|name| name.is_empty()) {
            return Err(invalid(format!("Empty {entity_type} not supported")));
        }
        *part = entity_name.clone().map_or(Part::Default, Part::Named);
    }
    if entity == Entity::default() {
        return Err(invalid("Invalid empty client quota entity"));
    }
    if entity.ip != Part::Absent && parts.len() > 1 {
        return Err(invalid(
            "Invalid quota entity combination, IP entity should not be combined with User or ClientId",
        ));
    }
    if let Part::Named(address) = &mut entity.ip {
        let Ok(parsed) = address.parse::<IpAddr>() else {
            return Err(invalid(format!(
                "{address} is not a valid IP address; host names are not resolved."
            )));
        };
        // As connections name it.
        *address = format!("{}", parsed.to_canonical()).into();
    }
    Ok(entity)
}

fn check_value(entity: &Entity, key: &Str, value: f64) -> Result<(), Refusal> {
    let is_address = entity.ip != Part::Absent;
    let max = match &**key {
        PRODUCED | CONSUMED if !is_address => Some(("a LONG", 9_223_372_036_854_775_807.0)),
        MUTATED | WORKED if !is_address => None,
        CONNECTED if is_address => Some(("an INT", f64::from(i32::MAX))),
        _ => return Err(invalid(format!("Invalid configuration key {key}"))),
    };
    if value.is_nan() || value <= 0.0 {
        return Err(invalid(format!("Quota {key} must be greater than 0")));
    }
    let Some((kind, max)) = max else { return Ok(()) };
    if value > max {
        return Err(invalid(format!("Proposed value for {key} is too large for {kind}.")));
    }
    if value % 1.0 > 1e-6 {
        return Err(invalid(format!("{key} cannot be a fractional value.")));
    }
    Ok(())
}
