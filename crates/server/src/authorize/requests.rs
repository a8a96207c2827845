//! The permissions that gRPC requests need: those of the same request over REST.

use skep_access::Attributes;
use skep_api::{FieldSelector, Kind, ObjectKey, default};
use skep_proto::{ImageLookup, VolumeOperation, exec_input::Input, process_start::Action};

/// A list or watch; of one object if the field selector names it.
pub(crate) fn of_list(verb: &str, kind: Kind, namespace: &str, field_selector: &str) -> Attributes {
    let selector = FieldSelector::parse(kind, field_selector).ok();
    let name = selector
        .as_ref()
        .and_then(|selector| selector.exact("metadata.name"));
    Attributes::object(verb, kind, &ObjectKey::new(namespace, name.unwrap_or_default()))
}

/// The table of a single object is a `get`: that is how `skep get TYPE NAME` asks for it.
pub(crate) fn of_table(kind: Kind, namespace: &str, field_selector: &str) -> Attributes {
    let mut request = of_list("get", kind, namespace, field_selector);
    if request.name.is_empty() || (kind.namespaced() && namespace.is_empty()) {
        "list".clone_into(&mut request.verb);
    }
    request
}

pub(crate) fn of_pod(verb: &str, subresource: &str, namespace: &str, pod: &str) -> Attributes {
    let namespace = if namespace.is_empty() {
        default::NAMESPACE
    } else {
        namespace
    };
    Attributes::object(verb, Kind::Pod, &ObjectKey::new(namespace, pod)).subresource(subresource)
}

/// The first message of a stream; `None` if it opens none.
pub(crate) fn of_stream(first: &Input) -> Option<Vec<Attributes>> {
    Some(match first {
        Input::Start(start) => vec![of_pod("create", "exec", &start.namespace, &start.pod)],
        Input::Copy(start) => vec![of_pod("create", "exec", &start.namespace, &start.pod)],
        Input::PortForward(start) => vec![of_pod("create", "portforward", &start.namespace, &start.pod)],
        Input::Attach(start) => {
            let mut needed = vec![of_pod("create", "attach", &start.namespace, &start.pod)];
            needed.extend(
                start
                    .replay
                    .then(|| of_pod("get", "log", &start.namespace, &start.pod)),
            );
            needed
        }
        Input::Process(start) => {
            let exec = start.exec.clone().unwrap_or_default();
            let mut needed = vec![of_pod("create", "exec", &exec.namespace, &exec.pod)];
            // Only the author of a pod chooses its user.
            if matches!(&start.action, Some(Action::Run(run)) if !run.user.is_empty()) {
                needed.push(of_pod("create", "", &exec.namespace, ""));
            }
            needed
        }
        Input::Image(query) => {
            let verb = if query.lookup() == ImageLookup::Deployed {
                "list"
            } else {
                "create"
            };
            vec![of_pod(verb, "", &query.namespace, "")]
        }
        Input::Volume(start) => {
            // These reach the files of a node, or claims of other namespaces.
            let everything = || Some(vec![Attributes::resource("*", "*", "*")]);
            let (verb, subresource) = match start.operation() {
                _ if !start.path.is_empty() || !start.engine_volumes.is_empty() || start.existing != 0 => {
                    return everything();
                }
                VolumeOperation::BackupTogether | VolumeOperation::RestoreInPlace => return everything(),
                VolumeOperation::Usage | VolumeOperation::Inspect => ("get", ""),
                VolumeOperation::Backup => ("get", "data"),
                VolumeOperation::Restore => ("create", "data"),
            };
            let claim = ObjectKey::new(&start.namespace, &start.claim);
            vec![Attributes::object(verb, Kind::PersistentVolumeClaim, &claim).subresource(subresource)]
        }
        Input::Stdin(_) | Input::Resize(_) | Input::StdinClosed(_) => return None,
    })
}
