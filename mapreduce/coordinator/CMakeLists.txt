# The coordinator of jobs: replicated state, the leader's part and a store's part. Knows nothing of
# gRPC, Protobuf, files and threads.
kvd_library(kvd_jobs
  SRCS agent.cc codec.cc command.cc coordinator.cc coordinator_assign.cc coordinator_crashes.cc coordinator_poll.cc
       coordinator_standing.cc coordinator_status.cc coordinator_steps.cc input_check.cc machine.cc machine_standing.cc machine_tasks.cc protocol_codec.cc records.cc
       spec.cc spec_codec.cc state.cc state_check.cc types.cc
  HDRS agent.h codec.h command.h coordinator.h coordinator_then.h input_check.h job_run.h machine.h port.h protocol.h protocol_codec.h records.h
       settings.h spec.h state.h status.h types.h
  DEPS kvd_runtime absl::statusor
  PRIVATE_DEPS kvd_mapreduce_function)
