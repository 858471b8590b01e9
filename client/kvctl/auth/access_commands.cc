// auth, user, role, store invite.
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/kvctl/auth/access_change.h"
#include "client/kvctl/common/context.h"
#include "client/kvctl/common/dry_run.h"
#include "client/kvctl/common/password.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/text/message_json.h"
#include "client/tools/etcd_import/keyspaces.h"
#include "kvd/v1/access.grpc.pb.h"
#include "kvd/v1/jobs.grpc.pb.h"
#include "proto/foundation/names/user_names.h"

namespace kvd::kvctl {
namespace {

using AccessChange = v1::ChangeAccessRequest;
using AccessRules = v1::ShowAccessResponse;

void AddAccessList(CLI::App* command, const Context& context,
                   std::string (*text)(const AccessRules&)) {
  command->callback([&context, text] {
    AccessRules rules = OrFail(context.stores().Call(&v1::Access::Stub::ShowAccess, {}));
    std::cout << (context.json() ? ToPlainJson(rules) + "\n" : text(rules));
  });
}

std::string UsersText(const AccessRules& rules) {
  auto limit = [](uint64_t value) { return value == 0 ? "-" : absl::StrCat(value); };
  std::vector<std::vector<std::string>> rows = {
      {"USER", "ROLES", "PASSWORD", "REQUESTS/S", "BYTES/S"}};
  for (const v1::User& user : rules.users())
    rows.push_back({user.name(), user.roles().empty() ? "-" : absl::StrJoin(user.roles(), ","),
                    user.has_password() ? "yes" : "no", limit(user.requests_per_second()),
                    limit(user.bytes_per_second())});
  auto has_keyspace = [](const v1::User& user) { return !user.etcd_keyspace().empty(); };
  if (std::any_of(rules.users().begin(), rules.users().end(), has_keyspace)) {
    auto row = rows.begin();
    row->push_back("ETCD-KEYSPACE");
    for (const v1::User& user : rules.users())
      (++row)->push_back(has_keyspace(user) ? user.etcd_keyspace() : "-");
  }
  return Table(rows) +
         (rules.enabled() ? "" : "authentication is disabled; to enable it: kvctl auth enable\n");
}

void AddSetUser(CLI::App* command, const Context& context, bool create) {
  auto change = std::make_shared<AccessChange>();
  AccessChange::SetUser* user = change->mutable_set_user();
  user->set_create(create);
  command
      ->add_option("name", *user->mutable_name(),
                   "User name; also the common name of the user's certificate")
      ->required();
  auto roles = [command](const char* flag, auto* list, const char* help) {
    command
        ->add_option_function<std::vector<std::string>>(
            flag, [list](const auto& names) { list->Assign(names.begin(), names.end()); }, help)
        ->delimiter(',');
  };
  roles(create ? "--roles" : "--add-roles", user->mutable_add_roles(), "Roles to grant");
  command->add_option_function<uint64_t>(
      "--requests-per-second", [user](uint64_t n) { user->set_requests_per_second(n); },
      "Rate limit per store (0: unlimited)");
  command->add_option_function<uint64_t>(
      "--bytes-per-second", [user](uint64_t n) { user->set_bytes_per_second(n); },
      "Rate limit per store (0: unlimited)");
  command->add_option_function<std::string>(
      "--etcd-keyspace", [user](const std::string& name) { user->set_etcd_keyspace(name); },
      "The only keyspace that the user reaches through etcd's API ('': any)");
  auto path = std::make_shared<std::string>();
  auto* file = command->add_option("--new-password-file", *path,
                                   "File with the user's password; -: standard input");
  auto* ask = command->add_flag("--ask-password")
                  ->description("Prompt for the user's password")
                  ->excludes(file);
  if (!create) {
    roles("--remove-roles", user->mutable_remove_roles(), "Roles to revoke");
    command
        ->add_flag_callback(
            "--no-password", [user] { user->set_password(""); }, "Remove the password")
        ->excludes(file, ask);
  }
  command->callback([&context, change, user, path, file, ask] {
    OrFail(CheckUserName("user", user->name()));
    if (!user->etcd_keyspace().empty()) {
      client::AnyStore stores = context.stores();
      OrFail(etcd_import::CheckKeyspaceExists(&stores, user->etcd_keyspace()));
    }
    auto read = [&](const char* prompt) {
      return OrFail(ReadPassword("--new-password-file", *path, prompt));
    };
    if (*file || *ask) user->set_password(read("New password"));
    if (*ask && read("Repeat the password") != user->password())
      throw Failure{absl::InvalidArgumentError("the passwords do not match")};
    ChangeAccess(context, *change);
  });
}

// A command that sends the change which it returns.
AccessChange* AddChange(CLI::App* command, const Context& context) {
  auto change = std::make_shared<AccessChange>();
  command->callback([&context, change] { ChangeAccess(context, *change); });
  return change.get();
}

void ShowRemovalDryRun(const Context& context, const AccessChange& change) {
  AccessRules rules = OrFail(context.stores().Call(&v1::Access::Stub::ShowAccess, {}));
  if (change.has_remove_role()) {
    const std::string& role = change.remove_role();
    if (std::ranges::count(rules.roles(), role, &v1::Role::name) == 0)
      throw Failure{absl::NotFoundError("there is no role " + Escape(role))};
    auto has_role = [&role](const v1::User& user) {
      return std::ranges::count(user.roles(), role) > 0;
    };
    return ShowDryRun(context,
                      {{"users_with_the_role", std::ranges::count_if(rules.users(), has_role)}});
  }
  auto user = std::ranges::find(rules.users(), change.remove_user(), &v1::User::name);
  if (user == rules.users().end())
    throw Failure{absl::NotFoundError("there is no user " + Escape(change.remove_user()))};
  v1::ListJobsRequest open;
  open.set_open(true);
  open.set_submitter(user->name());
  open.set_submitter_id(user->id());
  auto jobs = OrFail(context.stores().Call(&v1::Jobs::Stub::ListJobs, open));
  ShowDryRun(context, {{"jobs_to_cancel", jobs.jobs_size()}});
}

AccessChange* AddRemoval(CLI::App* command, const Context& context, const char* dry_run_help) {
  auto change = std::make_shared<AccessChange>();
  auto* dry_run = command->add_flag("--dry-run")->description(dry_run_help);
  command->callback([&context, change, dry_run] {
    (*dry_run ? ShowRemovalDryRun : ChangeAccess)(context, *change);
  });
  return change.get();
}

}  // namespace

void AddAccessCommands(CLI::App& app, Context& context) {
  CLI::App* auth =
      app.add_subcommand("auth", "Enable or disable authentication")->require_subcommand(1);
  AddChange(
      auth->add_subcommand(
          "enable", "Enable authentication; creates the user admin if no user has the role admin"),
      context)
      ->set_enable(true);
  AddChange(auth->add_subcommand(
                "disable", "Disable authentication: every accepted client has all permissions"),
            context)
      ->set_enable(false);
  AddAccessList(auth->add_subcommand("status", "Show whether authentication is enabled"), context,
                [](const AccessRules& rules) {
                  return std::string(rules.enabled() ? "authentication is enabled\n"
                                                     : "authentication is disabled\n");
                });

  CLI::App* user = app.add_subcommand("user", "Manage users")->require_subcommand(1);
  AddAccessList(user->add_subcommand("list", "Show all users"), context, UsersText);
  AddSetUser(user->add_subcommand("add", "Add a user"), context, /*create=*/true);
  AddSetUser(user->add_subcommand("set", "Change a user's roles, password or limits"), context,
             /*create=*/false);
  AddPasswordCommand(user, context);
  CLI::App* remove =
      user->add_subcommand("remove", "Remove a user, and terminate the user's streams and jobs");
  remove
      ->add_option("name",
                   *AddRemoval(remove, context, "Count the user's unfinished jobs; change nothing")
                        ->mutable_remove_user(),
                   "The user")
      ->required();

  CLI::App* role = app.add_subcommand("role", "Manage roles and their permissions on keys")
                       ->require_subcommand(1);
  AddAccessList(role->add_subcommand("list", "Show all roles"), context, RolesText);
  AddGrantCommands(role, context);
  remove = role->add_subcommand("remove", "Remove a role, and revoke it from its users");
  remove
      ->add_option("role",
                   *AddRemoval(remove, context, "Count the users of the role; change nothing")
                        ->mutable_remove_role(),
                   "The role")
      ->required();

  AddQuotaCommands(app, context);

  CLI::App* invite = app.get_subcommand("store")->add_subcommand(
      "join-token", "Print a join token for one new store (kvd --join-token-file)");
  invite->alias("invite");
  AccessChange* change = AddChange(invite, context);
  change->set_invite_seconds(3600);
  invite->add_option_function<uint64_t>(
      "--seconds", [change](uint64_t n) { change->set_invite_seconds(n); },
      "Validity of the token, in seconds (default: 3600)");
}

}  // namespace kvd::kvctl
