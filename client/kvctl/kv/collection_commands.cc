// collection list, show, clear, create-index, drop-index, verify and repair.
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/kvctl/kv/kv_commands.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/transfer/restore_checks.h"
#include "client/kvctl/transfer/transfer_commands.h"
#include "client/lib/collection/collection_keys.h"
#include "client/lib/collection/list.h"

namespace kvd::kvctl {
namespace {

void ListCollections(Context& context, const std::string& prefix) {
  std::vector<std::string> names = OrFail(collection::List(OrFail(context.client()), prefix));
  if (context.json()) {
    std::cout << "{\"collections\": " << JsonTextArray(names) << "}\n";
    return;
  }
  for (const std::string& name : names) std::cout << Escape(name) << "\n";
}

const char* IndexStateName(IndexInfo::State state) {
  if (state == IndexInfo::State::kReady) return "ready";
  return state == IndexInfo::State::kBuilding ? "building" : "dropping";
}

void ShowCollection(Context& context, const std::string& name) {
  Client* client = OrFail(context.client());
  const collection::Keys keys(name);
  std::vector<std::vector<std::string>> rows = {{"index", "fields", "unique", "state", "entries"}};
  std::vector<std::string> objects;
  const CollectionInfo described = OrFail(Collection(client, name).Describe());
  for (const auto& [index, info] : described.indexes) {
    uint64_t entries = OrFail(CountKeysIn(client, keys.EntriesOf(index)));
    const char* state = IndexStateName(info.state);
    rows.push_back({index, Escape(absl::StrJoin(info.options.fields, ", ")),
                    info.options.unique ? "yes" : "no", state, std::to_string(entries)});
    objects.push_back(absl::StrCat(
        "{\"name\": ", JsonString(index), ", \"fields\": ", JsonTextArray(info.options.fields),
        ", \"unique\": ", info.options.unique ? "true" : "false",
        ", \"state\": ", JsonString(state), ", \"entries\": ", entries, "}"));
  }
  uint64_t records = OrFail(CountKeysIn(client, keys.records()));
  if (context.json()) {
    std::cout << "{\"records\": " << records << ", \"indexes\": [" << absl::StrJoin(objects, ", ")
              << "], \"needs_repair\": " << (described.needs_repair ? "true" : "false") << "}\n";
  } else {
    std::cout << "records: " << records << "\n" << (objects.empty() ? "no indexes\n" : Table(rows));
  }
}

// Returns the exit code.
int VerifyCollection(const Context& context, const Collection& records, bool repair) {
  CollectionReport report = OrFail(repair ? records.Repair() : records.Verify());
  const uint64_t repairable = report.missing + report.stale;
  if (context.json()) {
    std::cout << "{\"records\": " << report.records << ", \"missing\": " << report.missing
              << ", \"stale\": " << report.stale << ", \"invalid\": " << report.invalid
              << ", \"findings\": " << JsonTextArray(report.findings) << "}\n";
  } else {
    for (const std::string& finding : report.findings) std::cout << finding << "\n";
    std::cout << report.records << " records: " << report.missing << " missing entries, "
              << report.stale << " stale entries, " << report.invalid << " invalid records\n";
    if (repair && repairable > 0) std::cout << "repaired " << repairable << " entries\n";
  }
  return report.invalid == 0 && (repair || repairable == 0) ? 0 : kNotVerified;
}

}  // namespace

void WarnOfRepair(const Collection& records) {
  std::cout.flush();
  std::cerr << "kvctl: warning: " << collection::Keys(records.name()).RepairWarning() << "\n";
}

CLI::App* AddCollectionCommand(CLI::App* group, Context& context, const char* name,
                               const char* help, const std::function<void(const Collection&)>& run,
                               bool warns) {
  auto argument = std::make_shared<std::string>();
  CLI::App* command = group->add_subcommand(name, help);
  command->add_option("name", *argument, "The collection")->required();
  return command->callback([&context, argument, run, warns] {
    try {
      const Collection records(OrFail(context.client()), OrFail(context.Bytes(*argument)));
      run(records);
      // The command has succeeded, even if the user may not read the definition.
      if (warns && records.Describe().value_or(CollectionInfo()).needs_repair)
        WarnOfRepair(records);
    } catch (Failure& failure) {
      // A unique violation is a refusal in the current state.
      if (absl::IsAlreadyExists(failure.status))
        failure.exit_code = ExitCode(absl::FailedPreconditionError(""));
      throw;
    }
  });
}

void AddCollectionCommands(CLI::App& app, Context& context, int* exit_code) {
  auto index = std::make_shared<std::string>();
  auto options = std::make_shared<IndexOptions>();
  CLI::App* group =
      app.add_subcommand("collection", "Manage JSON records and their secondary indexes");
  group->require_subcommand(1);
  auto prefix = std::make_shared<std::string>();
  CLI::App* list =
      group->add_subcommand("list", "List the collections; scans all keys outside of them");
  list->add_option("prefix", *prefix, "Only names that start with this");
  list->callback([&context, prefix] { ListCollections(context, OrFail(context.Bytes(*prefix))); });
  auto add = [&](const char* name, const char* help, const auto& run) {
    return AddCollectionCommand(group, context, name, help, run);
  };
  add("show", "Show the indexes, and count the records",
      [&context](const Collection& records) { ShowCollection(context, records.name()); });
  AddRecordCommands(group, context);
  AddLoadCommand(group, context);
  add("clear", "Delete all records, and keep the indexes", [&context](const Collection& records) {
    const uint64_t deleted = OrFail(records.Clear());
    std::cout << (context.json() ? absl::StrCat("{\"deleted\": ", deleted, "}\n")
                                 : absl::StrCat("deleted ", deleted, " records\n"));
  })->footer("The records are deleted in steps: after an error, some of them may be left.");

  CLI::App* create = add("create-index", "Build an index online, and wait until it is ready",
                         [&context, index, options](const Collection& records) {
                           OrFail(records.CreateIndex(*index, *options));
                           std::cout << (context.json() ? "{}\n" : "OK\n");
                         });
  create->add_option("index", *index, "The index's name")->required();
  create->add_option("fields", options->fields, "1 to 8 paths, such as contact.email")
      ->required()
      ->type_name("FIELDS");
  create->add_flag("--unique", options->unique,
                   "Refuse records with equal values, except for null");

  CLI::App* drop =
      add("drop-index", "Delete an index", [&context, index](const Collection& records) {
        if (!OrFail(records.DropIndex(*index)))
          throw Failure{absl::NotFoundError("no such index: " + Escape(*index))};
        std::cout << (context.json() ? "{}\n" : "OK\n");
      });
  drop->add_option("index", *index, "The index's name")->required();

  add("verify", "Compare the indexes with the records; exit code 1 if they differ",
      [&context, exit_code](const Collection& records) {
        *exit_code = VerifyCollection(context, records, /*repair=*/false);
      });
  add("repair", "Correct the indexes; exit code 1 if invalid records remain",
      [&context, exit_code](const Collection& records) {
        *exit_code = VerifyCollection(context, records, /*repair=*/true);
      });
}

}  // namespace kvd::kvctl
