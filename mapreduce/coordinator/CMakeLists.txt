# The coordinator of jobs: replicated state, the leader's part and a store's part. Knows nothing of
# gRPC, Protobuf, files and threads.
kvd_library(kvd_jobs
  SRCS agent.cc state/codec.cc state/command.cc coordinator.cc coordinator_assign.cc coordinator_crashes.cc coordinator_poll.cc
       coordinator_standing.cc coordinator_status.cc coordinator_steps.cc input_check.cc state/machine.cc state/machine_standing.cc state/machine_tasks.cc protocol_codec.cc state/records.cc
       state/spec.cc state/spec_codec.cc state/state.cc state/state_check.cc state/types.cc
  HDRS agent.h state/codec.h state/command.h coordinator.h coordinator_then.h input_check.h job_run.h state/machine.h port.h protocol.h protocol_codec.h state/records.h
       state/settings.h state/spec.h state/state.h status.h state/types.h
  DEPS kvd_runtime absl::statusor
  PRIVATE_DEPS kvd_mapreduce_function)
