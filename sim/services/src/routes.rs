//! Counts HTTP requests by the routes of a service, so that the report names the routes that were never sent.

use klamm_service::RequestHead;
use klamm_sim_host::Stage;

/// The methods and path templates of a service.
#[derive(Debug)]
pub(crate) struct Routes(Vec<(&'static str, &'static str)>);

impl Routes {
    pub(crate) fn declare(
        stage: &mut Stage,
        routes: impl Iterator<Item = (&'static str, &'static str)>,
    ) -> Self {
        Self(routes.inspect(|(method, path)| stage.count(&format!("{method} {path}"), 0)).collect())
    }

    pub(crate) fn count(&self, stage: &mut Stage, request: &RequestHead) {
        let segments: Vec<&str> = request.uri.path().split('/').collect();
        let matches = |template: &str| {
            template.split('/').count() == segments.len()
                && template
                    .split('/')
                    .zip(&segments)
                    .all(|(wanted, given)| wanted.starts_with('{') || wanted == *given)
        };

        let route = self.0.iter().find(|(method, path)| request.method == *method && matches(path));
        let (method, path) =
            route.unwrap_or_else(|| panic!("{} {} is no route", request.method, request.uri));
        stage.count(&format!("{method} {path}"), 1);
    }
}
