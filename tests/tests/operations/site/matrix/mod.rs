//! The matrix: each part fails in each way, on one, two and three machines, while a client outside judges.
//!
//! If the client suffers, the verdict names the part and a receiver hears of it. If it can be served, it is. Afterwards the site is
//! whole and OK without a person. `SKEP_MACHINES`, `SKEP_VICTIM` and `SKEP_CELLS`, such as `Link-,Shim-Hung`, choose the cells of the
//! long test.

mod cell;
mod outside;
mod shop;
mod year;

use std::{
    env,
    time::{Duration, Instant},
};

use skep_tests::eventually;

pub(super) use self::cell::{Cell, Part, Way};
use self::shop::{Layout, Shop};

/// The promise is 60 s. The rest is for a machine that runs other tests as well; each cell prints its time.
const NOTICED_WITHIN: Duration = Duration::from_secs(80);

const HEALED_WITHIN: Duration = Duration::from_secs(180);

/// An order that has failed is repeated after five minutes, for the sake of the CA's rate limits.
const ACME_HEALED_WITHIN: Duration = Duration::from_mins(6);

/// Names the cells in which nobody is told in time.
const MANUAL: &str = include_str!("../../../../../docs/operate/monitoring.md");

#[test]
fn a_sample_of_faults_is_noticed_told_and_healed() {
    let layout = Layout {
        machines: 1,
        victim: 1,
    };
    play(
        layout,
        &[Cell(Part::Containerd, Way::Hung), Cell(Part::DataDisk, Way::Full)],
    );
}

#[test]
#[ignore = "takes two hours for each kind of site: ./dev soak matrix"]
fn each_fault_is_noticed_told_and_healed() {
    let number = |name| {
        env::var(name)
            .ok()
            .map(|number| number.parse().expect("1, 2 or 3"))
    };
    let machines = number("SKEP_MACHINES").unwrap_or(2);
    let victim = number("SKEP_VICTIM").unwrap_or(machines);
    let chosen = env::var("SKEP_CELLS").unwrap_or_default();
    let is_chosen = |cell: &Cell| chosen.split(',').any(|start| cell.to_string().starts_with(start));
    let cells = Vec::from_iter(Cell::all().filter(is_chosen));
    assert!(!cells.is_empty(), "no cell begins with {chosen}");
    play(Layout { machines, victim }, &cells);
}

#[test]
fn the_manual_excuses_only_cells_that_exist() {
    let cells = Vec::from_iter(Cell::all().map(|cell| cell.to_string()));
    assert_ne!(excused().count(), 0);
    for name in excused() {
        assert!(cells.iter().any(|cell| cell == name), "{name}");
    }
}

/// The cells in the manual's comments, such as `<!-- cells: Git-Dead Git-Hung -->`.
fn excused() -> impl Iterator<Item = &'static str> {
    let lists = MANUAL.split("<!-- cells:").skip(1);
    lists.flat_map(|rest| rest.split("-->").next().unwrap_or_default().split_whitespace())
}

fn play(layout: Layout, cells: &[Cell]) {
    let shop = Shop::open(layout, cells);
    assert_eq!(heal(&shop, HEALED_WITHIN), Ok(()), "before any fault");
    let mut wrong = Vec::new();
    for cell in cells {
        shop.reset_leader();
        let judged = {
            let _fault = Ongoing::begin(&shop, *cell);
            judge(&shop, *cell)
        };
        let is_acme = cell.0 == Part::Outside(outside::Service::Acme);
        let healed = heal(
            &shop,
            if is_acme {
                ACME_HEALED_WITHIN
            } else {
                HEALED_WITHIN
            },
        );
        eprintln!(
            "CELL {cell} on m{} of {}: {judged:?}, healed: {healed:?}",
            layout.victim, layout.machines
        );
        let faults = [judged.err(), healed.clone().err()].into_iter().flatten();
        wrong.extend(faults.map(|why| format!("{cell}: {why}")));
        if healed.is_err() {
            break;
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// A fault, until this is dropped: a frozen disk would keep the machine's processes from ending.
struct Ongoing<'a> {
    shop: &'a Shop,
    cell: Cell,
    end: String,
}

impl<'a> Ongoing<'a> {
    fn begin(shop: &'a Shop, cell: Cell) -> Self {
        let fault = cell.fault().expect("the part can fail so");
        let outcome = shop.run(cell, &fault.begin);
        assert_eq!(outcome.code, 0, "{cell}: {outcome:?}");
        Self {
            shop,
            cell,
            end: fault.end,
        }
    }
}

impl Drop for Ongoing<'_> {
    fn drop(&mut self) {
        self.shop.run(self.cell, &self.end);
    }
}

/// What has happened, or why that is wrong.
fn judge(shop: &Shop, cell: Cell) -> Result<String, String> {
    let began = Instant::now();
    if cell.heals_itself() && within(NOTICED_WITHIN, || shop.complaint().is_none()) {
        return Ok(format!("healed itself after {} s", began.elapsed().as_secs()));
    } else if cell.heals_itself() {
        return Err(format!(
            "it has not healed itself; the verdict has {:?}",
            shop.verdict()
        ));
    }
    if cell.1 == Way::Slow && shop.complaint().is_none() {
        return Ok("the client is served".to_owned());
    }
    let told = if shop.layout.is_muted_by(cell) {
        Ok("the only server cannot tell".to_owned())
    } else {
        await_notice(shop, cell)
    };
    // Requests to a part's own pods may fail while packets to them do.
    let can_serve = shop.layout.machines > 1 && !matches!(cell.1, Way::Narrow | Way::Flapping | Way::Slow);
    if can_serve && !within(NOTICED_WITHIN / 2, || shop.serves()) {
        return Err("the other machines do not serve all requests".to_owned());
    }
    told.or_else(|silence| match shop.complaint() {
        Some(what) if excused().any(|name| name == cell.to_string()) => {
            Ok(format!("as the manual says, {what} fails; {silence}"))
        }
        Some(what) => Err(format!("{what} fails; {silence}")),
        None => Ok("the client has noticed nothing".to_owned()),
    })
}

/// When the verdict and the receiver have named the part, or what they have instead.
fn await_notice(shop: &Shop, cell: Cell) -> Result<String, String> {
    let began = Instant::now();
    shop.begin_to_use(cell.0);
    let names = |findings: &[String]| {
        let mut marks = cell.marks().iter();
        marks.any(|mark| findings.iter().any(|finding| finding.contains(mark)))
    };
    let is_noticed = within(NOTICED_WITHIN, || {
        if shop.has_codes {
            names(&shop.told()) && names(&shop.verdict().unwrap_or_default())
        } else {
            shop.verdict().is_none_or(|findings| !findings.is_empty())
        }
    });
    if is_noticed {
        return Ok(format!("told after {} s", began.elapsed().as_secs()));
    }
    Err(format!(
        "the verdict has {:?}, the receiver {:?}",
        shop.verdict(),
        shop.told()
    ))
}

fn heal(shop: &Shop, limit: Duration) -> Result<(), String> {
    let mut complaint = None;
    let is_served = within(limit, || {
        complaint = shop.complaint();
        complaint.is_none()
    });
    let is_ok = || shop.verdict().is_some_and(|findings| findings.is_empty()) && shop.told().is_empty();
    if is_served && within(HEALED_WITHIN, is_ok) {
        return Ok(());
    }
    Err(format!(
        "afterwards {complaint:?} fails; the verdict has {:?}, the receiver {:?}",
        shop.verdict(),
        shop.told()
    ))
}

/// False if the condition has not held by then.
fn within(limit: Duration, mut holds: impl FnMut() -> bool) -> bool {
    let deadline = Instant::now() + limit;
    eventually("the deadline passes", Duration::MAX, || {
        let has_held = holds();
        (has_held || Instant::now() > deadline).then_some(has_held)
    })
}
