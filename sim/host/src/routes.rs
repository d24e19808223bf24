//! Counts HTTP requests by the routes of a service, so that the report names the routes that were never sent.

use klamm_service::RequestHead;
use klamm_service::routes::matches;
use klamm_sim::workload::Stage;

/// The methods and path templates of a service.
#[derive(Debug)]
pub struct Routes(Vec<(&'static str, &'static str)>);

impl Routes {
    pub fn declare(stage: &mut Stage, routes: impl Iterator<Item = (&'static str, &'static str)>) -> Self {
        Self(routes.inspect(|(method, path)| stage.count(&format!("{method} {path}"), 0)).collect())
    }

    pub fn count(&self, stage: &mut Stage, request: &RequestHead) {
        let segments = request.segments().unwrap_or_default();
        let route =
            self.0.iter().find(|(method, path)| request.method == *method && matches(path, &segments, false));
        let (method, path) =
            route.unwrap_or_else(|| panic!("{} {} is no route", request.method, request.uri));
        stage.count(&format!("{method} {path}"), 1);
    }
}
