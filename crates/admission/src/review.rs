//! [`Review`]: the way of one object through a list of [`Step`]s.

use std::{fmt, mem::take, time::Duration};

use skep_api::{FieldError, Object, Pod, WorkloadTier};
use skep_state::State;

use crate::server_step::ServerStep;

/// Warnings for the author of an object, or the reasons of its refusal.
pub type Outcome = Result<Vec<String>, Vec<FieldError>>;

/// A named step of admission. The variant determines which writes it concerns, and who carries it out.
#[derive(Clone, Copy, Debug)]
pub enum Step {
    /// Completes or checks a new pod, also that of a controller. The errors of these steps are reported together.
    Pod(&'static str, fn(&mut Review<'_>, &mut Pod)),
    /// Completes a new object of any kind, or warns of it.
    Create(&'static str, fn(&mut Review<'_>, &mut Object)),
    /// Checks a new object, or an updated one other than a pod.
    Check(&'static str, fn(&Review<'_>, &Object) -> Outcome),
    /// Carried out by the server. A controller's pod passes these steps if a webhook or a policy selects it.
    Server(ServerStep),
    /// Enforced by `State::apply`, after all other steps: only there can no concurrent write get around it.
    Commit(&'static str),
}

/// The kind of write, which selects the steps that this crate carries out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    /// A new object: all steps.
    Create,
    /// An update: only [`Step::Check`].
    Update,
    /// An update of a pod, or of no more than a status: none.
    Exempt,
}

/// Whether a new pod gets the tolerations of nodes that are not ready or lost.
#[derive(Clone, Copy, Debug)]
pub(crate) enum DefaultTolerations {
    /// The caller does not know the cluster's settings.
    Skip,
    /// For this long; `None` is forever.
    Add(Option<Duration>),
}

/// The admission of one object: the inputs of the steps, and their findings so far.
pub struct Review<'a> {
    pub(crate) state: &'a State,
    pub(crate) steps: &'static [Step],
    pub(crate) user: Option<&'a str>,
    pub(crate) tolerations: DefaultTolerations,
    pub(crate) tier: Option<&'a WorkloadTier>,
    /// Describes the fields that the tier has set.
    pub(crate) tier_defaults: Vec<String>,
    /// Warnings about default limits that are raised to a request.
    pub(crate) raised_limits: Vec<String>,
    pub(crate) warnings: Vec<String>,
    pub(crate) errors: Vec<FieldError>,
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Pod(name, _) | Self::Create(name, _) | Self::Check(name, _) | Self::Commit(name) => {
                f.write_str(name)
            }
            Self::Server(step) => write!(f, "{step:?}"),
        }
    }
}

impl<'a> Review<'a> {
    pub(crate) fn new(state: &'a State, steps: &'static [Step]) -> Self {
        Self {
            state,
            steps,
            user: None,
            tolerations: DefaultTolerations::Skip,
            tier: None,
            tier_defaults: Vec::new(),
            raised_limits: Vec::new(),
            warnings: Vec::new(),
            errors: Vec::new(),
        }
    }

    /// Names the author, who may be exempt from the Pod Security Standards.
    pub fn with_user(mut self, user: &'a str) -> Self {
        self.user = Some(user);
        self
    }

    /// Has a new pod tolerate a node that is not ready or lost for this long; `None` is forever.
    pub fn with_default_toleration(mut self, limit: Option<Duration>) -> Self {
        self.tolerations = DefaultTolerations::Add(limit);
        self
    }

    /// Runs the next step, unless it is the server's or the commit's, and returns its warnings.
    ///
    /// # Errors
    /// The step's refusal, or the errors that the pod's steps before it have collected.
    pub fn run(&mut self, step: Step, operation: Operation, object: &mut Object) -> Outcome {
        match (step, operation) {
            (Step::Pod(_, rule), Operation::Create) => {
                if let Object::Pod(pod) = object {
                    rule(self, pod);
                }
            }
            _ if !self.errors.is_empty() => return Err(take(&mut self.errors)),
            (Step::Create(_, rule), Operation::Create) => rule(self, object),
            (Step::Check(_, rule), Operation::Create | Operation::Update) => return rule(self, object),
            _ => {}
        }
        Ok(take(&mut self.warnings))
    }

    /// Runs all steps that need no server on a new object, and returns their warnings.
    ///
    /// # Errors
    /// The first refusal.
    pub fn admit(mut self, object: &mut Object) -> Outcome {
        let mut warnings = Vec::new();
        for &step in self.steps {
            warnings.extend(self.run(step, Operation::Create, object)?);
        }
        Ok(warnings)
    }

    /// Runs each [`Step::Pod`], and returns a description of the defaults from the pod's tier.
    ///
    /// # Errors
    /// If the pod's tier, service account or one of its classes is unknown, or it violates a policy of its namespace.
    pub fn admit_pod(mut self, pod: &mut Pod) -> Result<Vec<String>, Vec<FieldError>> {
        for &step in self.steps {
            if let Step::Pod(_, rule) = step {
                rule(&mut self, pod);
            }
        }
        if self.errors.is_empty() {
            Ok(self.tier_defaults)
        } else {
            Err(self.errors)
        }
    }

    /// Runs each [`Step::Check`].
    pub(crate) fn check(&self, object: &Object) -> Outcome {
        let mut warnings = Vec::new();
        for &step in self.steps {
            if let Step::Check(_, rule) = step {
                warnings.extend(rule(self, object)?);
            }
        }
        Ok(warnings)
    }
}
