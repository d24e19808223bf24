//! The clusters that a task defines, and the connections of its Kafka clients.

use std::collections::VecDeque;
use std::convert::Infallible;

use klamm_client::{ClientEffect, ClientInput, ClusterConfig, NodeRef};
use klamm_service::{ClientId, ClientSpec, ClusterError, ClusterId, ClusterProperties, Input, Str};
use klamm_sim::clients::ClientInput as LinkInput;
use klamm_sim::network::{Link, Standing};
use klamm_sim::workload::Stage;
use klamm_wire::frame::RequestHeader;

use crate::checker::Observation;
use crate::state::{Connection, Delivery, Host, Phase, TaskRef};
use crate::{leaks, shutdown};

/// How long the host takes at most to read the properties of a cluster.
const DEFINITION_MS_MAX: u64 = 20;

/// The value of `bootstrap.servers` with which a service defines the simulated cluster of this name.
pub fn bootstrap_servers(cluster: &str) -> String {
    format!("{cluster}.cluster:9092")
}

/// The simulated cluster that properties select. Their other keys have no effect.
fn selected(stage: &Stage, properties: &ClusterProperties) -> Result<usize, ClusterError> {
    let is_selected = |name: &Str| match properties.get("bootstrap.servers") {
        Some(servers) => servers.split(',').any(|server| server.trim() == bootstrap_servers(name)),
        None => properties.base.as_ref() == Some(name),
    };
    let found = stage.clusters().iter().position(|cluster| is_selected(&cluster.name));
    found.ok_or_else(|| ClusterError::Invalid("bootstrap.servers names no simulated cluster".into()))
}

impl Host {
    pub(crate) fn define_cluster(
        &mut self,
        stage: &mut Stage,
        at: TaskRef,
        id: ClusterId,
        properties: &ClusterProperties,
    ) {
        self.task(at).into_iter().for_each(|task| _ = task.definitions.insert(id, None));
        let slot = &mut self.slots[at.process];
        let result = selected(stage, properties).map(|cluster| {
            (cluster, Box::new(stage.client_config(cluster, &slot.process.name, &mut slot.random)))
        });
        let answered_at = stage.now().after_ms(slot.random.between(0, DEFINITION_MS_MAX));
        self.post(stage, answered_at, at.process, Delivery::Defined(at.task, id, result));
    }

    pub(crate) fn on_defined(
        &mut self,
        stage: &mut Stage,
        at: TaskRef,
        id: ClusterId,
        result: Result<(usize, Box<ClusterConfig>), ClusterError>,
    ) {
        let Some(task) = self.task(at) else { return };
        if task.definitions.remove(&id).is_some() {
            task.definitions.extend(result.iter().map(|(cluster, _)| (id, Some(*cluster))));
            self.input(stage, at, Input::Cluster(id, result.map(|(_, config)| config)));
        }
    }

    pub(crate) fn open_client(
        &mut self,
        stage: &mut Stage,
        at: TaskRef,
        client: ClientId,
        spec: &ClientSpec,
    ) {
        let Some(task) = self.task(at) else { return };
        let (name, definition) = (&*spec.cluster, spec.definition);
        let cluster = match definition {
            Some(id) => task.definitions.get(&id).copied().flatten(),
            None => stage.clusters().iter().position(|cluster| *cluster.name == *name),
        };
        match (cluster, definition) {
            (Some(cluster), _) => _ = task.clients.insert(client, cluster),
            (None, None) => {
                self.abort(stage, at.process, format!("opens a client of the unknown cluster {name:?}"))
            }
            (None, Some(_)) => {
                self.abort(stage, at.process, "opens a client of a cluster that is not defined".into())
            }
        }
    }

    pub(crate) fn close_client(&mut self, stage: &mut Stage, at: TaskRef, client: ClientId) {
        self.disconnect(stage, at, client, None);
        self.task(at).into_iter().for_each(|task| _ = task.clients.remove(&client));
    }

    /// Closes one connection of a client, or all of them.
    fn disconnect(&mut self, stage: &mut Stage, at: TaskRef, client: ClientId, node: Option<&NodeRef>) {
        let Some(running) = &mut self.slots[at.process].running else { return };
        if node.is_some() || self.phase != Phase::ShuttingDown {
            running.tasks[at.task].memberships.remove(&client);
        }
        let is_meant = |_: &Link, it: &mut Connection| {
            (it.task, it.client) == (at.task, client) && node.is_none_or(|node| *node == it.node)
        };
        let closed: Vec<(Link, Connection)> = running.connections.extract_if(.., is_meant).collect();
        let is_silent =
            closed.iter().any(|(_, connection)| shutdown::is_coordinator_silent(stage, connection));
        if running.tasks[at.task].memberships.contains_key(&client)
            && stage.waives(&crate::waivers::SILENT_COORDINATOR, is_silent)
        {
            running.tasks[at.task].memberships.remove(&client);
        }
        for (link, connection) in closed {
            stage.close(at.process, connection.cluster, link);
            self.abandon_requests(stage, at.process, &connection);
        }
    }

    pub(crate) fn abandon_requests(&mut self, stage: &mut Stage, process: usize, connection: &Connection) {
        let at = TaskRef { process, task: connection.task };
        for (_, _, request) in &connection.pending {
            self.observe_task(stage, at, Observation::Abandoned(request));
        }
    }

    pub(crate) fn perform_kafka(
        &mut self,
        stage: &mut Stage,
        at: TaskRef,
        client: ClientId,
        effect: ClientEffect<Infallible>,
    ) {
        let Some(cluster) = self.task(at).and_then(|task| task.clients.get(&client).copied()) else {
            return self.abort(stage, at.process, "uses a Kafka client that is not open".to_owned());
        };
        let connections = &mut self.slots[at.process].running.as_mut().expect("its task runs").connections;
        match effect {
            ClientEffect::Connect(node) => {
                self.last_link += 1;
                let link = self.last_link;
                let exists = stage.connect(at.process, cluster, link, &node.host, node.port);
                connections.insert(
                    link,
                    Connection { task: at.task, client, cluster, node, pending: VecDeque::new() },
                );
                if !exists {
                    let refused_at = stage.now().after_ms(1);
                    self.post(stage, refused_at, at.process, Delivery::Kafka(LinkInput::Closed(link)));
                }
            }
            ClientEffect::Send(node, request) => {
                let found = connections
                    .iter_mut()
                    .find(|(_, it)| (it.task, it.client, &it.node) == (at.task, client, &node));
                let Some((&link, connection)) = found else {
                    return self.abort(
                        stage,
                        at.process,
                        format!("sends a request to {node} without a connection"),
                    );
                };
                if request.answered {
                    connection.pending.push_back((request.correlation_id, stage.now(), request.body.clone()));
                }
                self.observe_task(stage, at, Observation::Request(&request.body));
                if let Some(task) = self.task(at) {
                    shutdown::on_request(&mut task.memberships, client, &request.body);
                }
                self.maybe_pause(stage, at.process, &request.body);
                if self.slots[at.process].loses(stage, at.process, &request.body) {
                    stage.close(at.process, cluster, link);
                    return self.post_now(stage, at.process, Delivery::Kafka(LinkInput::Closed(link)));
                }
                let header = RequestHeader {
                    api_key: request.body.api_key(),
                    api_version: request.api_version,
                    correlation_id: request.correlation_id,
                    client_id: Some(request.client_id),
                };
                stage.send(at.process, cluster, link, header, request.body);
            }
            ClientEffect::Disconnect(node) => self.disconnect(stage, at, client, Some(&node)),
            // The client closes the connection next.
            ClientEffect::Refused(..) => {}
        }
    }

    /// Closes the connection of a response that an outage hits, and returns it.
    fn lose_response(&mut self, stage: &mut Stage, process: usize, input: &LinkInput) -> Option<Link> {
        let (&LinkInput::Response { link, .. }, slot) = (input, &mut self.slots[process]) else {
            return None;
        };
        let running = slot.running.as_ref().filter(|running| running.outage_until.is_some())?;
        let connection = running.connections.get(&link)?;
        let (cluster, request) = (connection.cluster, connection.pending.front()?.2.clone());

        slot.loses(stage, process, &request).then(|| {
            stage.close(process, cluster, link);
            link
        })
    }

    pub(crate) fn on_kafka(&mut self, stage: &mut Stage, process: usize, input: LinkInput) {
        let input = self.lose_response(stage, process, &input).map_or(input, LinkInput::Closed);
        let (LinkInput::Connected(link) | LinkInput::Closed(link) | LinkInput::Response { link, .. }) = input
        else {
            return;
        };
        let Some(connections) = self.slots[process].running.as_mut().map(|it| &mut it.connections) else {
            return;
        };
        // Otherwise the client has closed it, or it belongs to an earlier incarnation.
        let Some(connection) = connections.get_mut(&link) else { return };
        let (at, client, node) =
            (TaskRef { process, task: connection.task }, connection.client, connection.node.clone());
        let input = match input {
            LinkInput::Response { correlation_id, body, stamp, .. } => {
                if let Some((_, sent, request)) = connection.pending.pop_front_if(|it| it.0 == correlation_id)
                {
                    let is_stale = stamp.standing != Standing::Leads || stamp.is_loading;
                    let observation =
                        Observation::Response { request: &request, sent, response: &body, is_stale };
                    self.observe_task(stage, at, observation);
                }
                ClientInput::Response(node, correlation_id, *body)
            }
            LinkInput::Connected(_) => ClientInput::Connected(node),
            LinkInput::Closed(_) | LinkInput::Wake => {
                let connection = connections.remove(&link).expect("it was found above");
                self.abandon_requests(stage, process, &connection);
                ClientInput::Disconnected(node)
            }
        };
        match (self.task(at), &input) {
            (Some(task), ClientInput::Response(_, _, response)) => {
                shutdown::on_response(&mut task.memberships, client, response)
            }
            (Some(task), ClientInput::Disconnected(_)) => _ = task.memberships.remove(&client),
            _ => {}
        }

        let is_new = matches!(input, ClientInput::Connected(_));
        self.input(stage, at, Input::Kafka(client, input));
        if is_new && stage.checks_shutdown {
            leaks::check_connection(stage, &self.slots[process], link);
        }
    }
}
