"""Mutants that one test of the simulator must detect, in the form of mutants.py."""

SCENARIO_MUTANTS = {
    "standby_scenario_test": [
        ("standby: hidden versions are deleted before the moves have ended",
         "server/controller/standby/role_driver.cc", "operation.opened > hidden_at_ ||", "true ||"),
    ],
    "ordered_log_test": [
        ("ordered: a scan does not wait for a prepared key",
         "server/group/state/transaction_table.cc",
         "PendingSince(range); since && since <= at", "PendingSince(range); false"),
        ("ordered: a write does not wait for a prepared key",
         "server/group/state/transaction_table.cc",
         "locks_.contains(key) || PendingSince(key)", "locks_.contains(key)"),
    ],
}
