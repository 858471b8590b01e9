// The parts that the commands for users, roles and quotas share.
#pragma once

#include "client/kvctl/common/context.h"
#include "kvd/v1/access.grpc.pb.h"

namespace kvd::kvctl {

// Makes the change, and prints its result.
void ChangeAccess(const Context& context, const v1::ChangeAccessRequest& change);
void PrintAccessChange(const Context& context, const v1::ChangeAccessResponse& response);

// grant_commands.cc
void AddGrantCommands(CLI::App* role, const Context& context);
std::string RolesText(const v1::ShowAccessResponse& rules);
// password_command.cc
void AddPasswordCommand(CLI::App* user, const Context& context);
// quota_commands.cc
void AddQuotaCommands(CLI::App& app, const Context& context);

}  // namespace kvd::kvctl
