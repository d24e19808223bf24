//! The services of `klamm serve --with`.

use super::text::{Kind, Labels, Text};

pub(super) fn write(text: &mut Text) {
    let services = crate::services::all();
    if services.is_empty() {
        return;
    }

    let labels = |name: &str| Labels::new(&[("service", &name)]);
    let mut up = text.family(
        "klamm_service_up",
        Kind::Gauge,
        "0 from the failure of a service until it is ready again.",
    );
    services.iter().for_each(|(name, health)| up.count(&labels(name), u8::from(!health.is_down)));

    let help = "Failures after which the service is restarted.";
    let mut failures = text.family("klamm_service_failures_total", Kind::Counter, help);
    services.iter().for_each(|(name, health)| failures.count(&labels(name), health.failures));
}
