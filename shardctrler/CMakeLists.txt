# The controller's replicated state machine. Pure.
kvd_folder(state DEPS kvd_proto_types absl::btree absl::flat_hash_map)

# Decides on splits, merges, moves and replica changes. Pure.
kvd_folder(scheduler DEPS kvd_proto_foundation_runtime kvd_shardctrler_state absl::flat_hash_set)

# Executes these decisions through an interface.
kvd_folder(driver DEPS kvd_shardctrler_scheduler)
