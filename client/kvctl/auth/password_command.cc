// user passwd.
#include "client/kvctl/auth/access_change.h"
#include "client/kvctl/common/password.h"

namespace kvd::kvctl {

void AddPasswordCommand(CLI::App* user, const Context& context) {
  constexpr const char* kOld = "--old-password-file";
  constexpr const char* kNew = "--new-password-file";
  auto old_file = std::make_shared<std::string>(), new_file = std::make_shared<std::string>();
  CLI::App* command = user->add_subcommand("passwd", "Change your own password");
  command->add_option(kOld, *old_file,
                      "File with the current password (default: that of the login, or a prompt)");
  command->add_option(kNew, *new_file,
                      "File with the new password; -: standard input (default: a prompt)");
  command->callback([&context, old_file, new_file] {
    v1::ChangePasswordRequest request;
    request.set_old_password(context.credentials().password);
    if (request.old_password().empty() || !old_file->empty())
      request.set_old_password(OrFail(ReadPassword(kOld, *old_file, "Current password")));
    request.set_new_password(OrFail(ReadPassword(kNew, *new_file, "New password")));
    if (new_file->empty() &&
        OrFail(ReadPassword(kNew, "", "Repeat the password")) != request.new_password())
      throw Failure{absl::InvalidArgumentError("the passwords do not match")};
    PrintAccessChange(context,
                      OrFail(context.stores().Call(&v1::Access::Stub::ChangePassword, request,
                                                   {false, std::chrono::seconds(8)})));
  });
}

}  // namespace kvd::kvctl
