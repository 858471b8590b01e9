// A job that somebody waits for: how far it is, again and again, and what came of it.
#pragma once

#include <string>

#include "client/kvctl/common/context.h"
#include "client/lib/connection/jobs_client.h"

namespace kvd::kvctl {

inline client::JobsClient JobsOf(const Context& context) {
  return {context.answering(), context.timeout(), /*cluster=*/0, context.security()};
}

// Returns the job's id. If the outcome is unknown, the error says how to check it.
absl::StatusOr<uint64_t> SubmitJob(client::JobsClient* client, const v1::JobSpec& spec);

// The effect of Ctrl-C on a terminal.
enum class OnCtrlC : uint8_t { kDetach, kCancel };

// Shows the job on standard error until it is over, or a standing job has published a run. After
// an error, or a SIGINT that does not cancel it, the job continues, and a message says so.
v1::JobStatus AwaitJob(const Context& context, client::JobsClient* client, uint64_t job,
                       OnCtrlC on_ctrl_c = OnCtrlC::kDetach);

// 0 if the job is done or standing, else 1.
int ExitCodeOf(const v1::JobStatus& job);

}  // namespace kvd::kvctl
