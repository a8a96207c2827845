//! The matrix: each part fails in each way, on one, two and three machines, while a client outside judges.
//!
//! If the client suffers, the verdict names the part and a receiver hears of it. If it can be served, it is. Afterwards the site is
//! whole and OK without a person. `SKEP_MACHINES` and `SKEP_CELLS`, such as `Link-,Shim-Hung`, choose the cells of the long test.

mod cell;
mod shop;

use std::{
    env,
    time::{Duration, Instant},
};

use skep_tests::eventually;

use self::{
    cell::{Cell, Part, Way},
    shop::Shop,
};

/// The promise is 60 s. The rest is for a machine that runs other tests as well; each cell prints its time.
const NOTICED_WITHIN: Duration = Duration::from_secs(80);

const HEALED_WITHIN: Duration = Duration::from_secs(180);

#[test]
fn a_sample_of_faults_is_noticed_told_and_healed() {
    play(
        1,
        &[Cell(Part::Containerd, Way::Hung), Cell(Part::DataDisk, Way::Full)],
    );
}

#[test]
#[ignore = "takes half an hour for each size of site: ./dev soak matrix"]
fn each_fault_is_noticed_told_and_healed() {
    let machines = env::var("SKEP_MACHINES").map_or(2, |number| number.parse().expect("1, 2 or 3"));
    let chosen = env::var("SKEP_CELLS").unwrap_or_default();
    let mut cells = Cell::all(machines);
    cells.retain(|cell| chosen.split(',').any(|start| cell.to_string().starts_with(start)));
    assert!(!cells.is_empty(), "no cell begins with {chosen}");
    play(machines, &cells);
}

fn play(machines: u8, cells: &[Cell]) {
    let shop = Shop::open(machines);
    assert_eq!(heal(&shop), Ok(()), "before any fault");
    let mut wrong = Vec::new();
    for cell in cells {
        let judged = {
            let _fault = Ongoing::begin(&shop, *cell);
            judge(&shop, *cell)
        };
        let healed = heal(&shop);
        eprintln!("CELL {cell} on {machines}: {judged:?}, healed: {healed:?}");
        wrong.extend(
            [judged.err(), healed.clone().err()]
                .into_iter()
                .flatten()
                .map(|why| format!("{cell}: {why}")),
        );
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
    if cell.heals_itself() {
        let is_served = within(NOTICED_WITHIN, || shop.complaint().is_none());
        return outcome(is_served, "healed itself", "it has not healed itself", began);
    }
    // Only a heartbeat that stays away can tell of the only server.
    if shop.victim == 1 && cell.0 == Part::Skep {
        return outcome(
            shop.verdict().is_none(),
            "no verdict",
            "there is a verdict without a server",
            began,
        );
    }
    let names = |codes: &[String]| {
        cell.codes()
            .iter()
            .any(|code| codes.iter().any(|one| one == code))
    };
    let is_noticed = within(NOTICED_WITHIN, || {
        names(&shop.told()) && names(&shop.verdict().unwrap_or_default())
    });
    let noticed = outcome(is_noticed, "told", "", began);
    // Requests to a part's own pods may fail while packets to them do.
    let can_serve = shop.victim > 1 && !matches!(cell.1, Way::Narrow | Way::Flapping);
    if can_serve && !within(NOTICED_WITHIN / 2, || shop.serves()) {
        return Err("the other machines do not serve all requests".to_owned());
    }
    noticed.or_else(|_| match shop.complaint() {
        Some(what) => Err(format!(
            "{what} fails; the verdict has {:?}, the receiver {:?}",
            shop.verdict(),
            shop.told()
        )),
        None => Ok("the client has noticed nothing".to_owned()),
    })
}

fn outcome(is_right: bool, right: &str, wrong: &str, began: Instant) -> Result<String, String> {
    let right = is_right.then(|| format!("{right} after {} s", began.elapsed().as_secs()));
    right.ok_or_else(|| wrong.to_owned())
}

fn heal(shop: &Shop) -> Result<(), String> {
    let mut complaint = None;
    let is_served = within(HEALED_WITHIN, || {
        complaint = shop.complaint();
        complaint.is_none()
    });
    let is_ok = || shop.verdict().is_some_and(|codes| codes.is_empty()) && shop.told().is_empty();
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
