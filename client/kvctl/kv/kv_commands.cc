// put, append, cas, incr.
#include "client/kvctl/kv/kv_commands.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "client/kvctl/kv/value_source.h"
#include "client/kvctl/text/format.h"
#include "client/lib/kv/client_impl.h"

namespace kvd::kvctl {
namespace {

void AddPut(CLI::App& app, Context& context, int* exit_code) {
  struct Args {
    std::string key;
    ValueSource value;
    uint64_t ttl_ms = 0;
    bool if_absent = false, keep_lifetime = false, ordered = false;
    uint64_t if_version = 0, lease = 0;
  };
  auto args = std::make_shared<Args>();
  CLI::App* command = app.add_subcommand("put", "Set a key's value");
  command->add_option("key", args->key, "The key")->required();
  args->value.AddTo(command);
  command->add_option("--ttl-ms", args->ttl_ms, "Time to live, in milliseconds (0: never expires)");
  command->add_flag("--if-absent", args->if_absent, "Only if the key does not exist");
  command->add_option("--lease", args->lease,
                      "Delete the key when this lease expires or is revoked");
  command->add_flag("--keep-lifetime", args->keep_lifetime, "Keep the key's TTL and lease")
      ->excludes("--ttl-ms", "--lease");
  const CLI::Option* if_version = command->add_option(
      "--if-version", args->if_version,
      "Only if the key has this version (see get --version); 0: same as --if-absent");
  command
      ->add_flag(
          "--ordered", args->ordered,
          "Create and print a unique key that starts with KEY; such keys sort in commit order")
      ->excludes("--if-absent", "--if-version", "--lease", "--keep-lifetime");
  command->footer(
      "Example: update a value only if it has not changed since it was read\n"
      "  version=$(kvctl -o json get greeting | jq -r .version_text)\n"
      "  kvctl put greeting hello --if-version \"$version\"\n"
      "In JSON, use the string version_text: many programs round the 64-bit number version.");
  command->callback([&context, args, exit_code, if_version] {
    std::string key = OrFail(context.Bytes(args->key));
    WriteOptions options;
    options.ttl = std::chrono::milliseconds(args->ttl_ms);
    bool absent = args->if_absent || (if_version->count() > 0 && args->if_version == 0);
    if (absent) options.conditions.push_back(Condition::Absent(key));
    if (args->if_version != 0) {
      options.conditions.push_back(Condition::VersionEquals(key, args->if_version));
    }
    Client* client = OrFail(context.client());
    std::string value = args->value.Read(context);
    if (args->ordered) {
      OrderedPutResult put = OrFail(client->PutOrdered(key, value, options));
      *exit_code = ShowWrite(context, put, ", " + JsonBytes("key", put.key),
                             context.hex ? absl::BytesToHexString(put.key) : Escape(put.key));
      return;
    }
    auto result =
        OrFail(args->keep_lifetime ? dynamic_cast<client::ClientImpl&>(*client).PutKeepingLifetime(
                                         key, value, options)
               : args->lease == 0 ? client->Put(key, value, options)
                                  : client->PutWithLease(key, value, args->lease, options));
    *exit_code = ShowWrite(context, result, "", absl::StrCat("OK version ", result.version));
  });
}

void AddAppend(CLI::App& app, Context& context, int* exit_code) {
  auto key = std::make_shared<std::string>();
  auto value = std::make_shared<ValueSource>();
  CLI::App* command = app.add_subcommand("append", "Append bytes to a key's value");
  command->add_option("key", *key, "The key")->required();
  value->AddTo(command);
  command->callback([&context, key, value, exit_code] {
    auto result =
        OrFail(OrFail(context.client())->Append(OrFail(context.Bytes(*key)), value->Read(context)));
    *exit_code = ShowWrite(context, result, absl::StrCat(", \"length\": ", result.length),
                           absl::StrCat("OK length ", result.length));
  });
}

void AddCas(CLI::App& app, Context& context, int* exit_code) {
  struct Args {
    std::string key, expected, value;
  };
  auto args = std::make_shared<Args>();
  CLI::App* command =
      app.add_subcommand("cas", "Compare and set: put VALUE if the key holds EXPECTED");
  command->add_option("key", args->key, "The key")->required();
  command->add_option("expected", args->expected, "The expected current value")->required();
  command->add_option("value", args->value, "The new value")->required();
  command->callback([&context, args, exit_code] {
    std::string key = OrFail(context.Bytes(args->key));
    WriteOptions options;
    options.conditions = {Condition::ValueEquals(key, OrFail(context.Bytes(args->expected)))};
    auto result =
        OrFail(OrFail(context.client())->Put(key, OrFail(context.Bytes(args->value)), options));
    *exit_code = ShowWrite(context, result, "", absl::StrCat("OK version ", result.version));
  });
}

void AddIncr(CLI::App& app, Context& context, int* exit_code) {
  auto key = std::make_shared<std::string>();
  auto delta = std::make_shared<int64_t>(1);
  auto ttl_ms = std::make_shared<uint64_t>(0);
  CLI::App* command =
      app.add_subcommand("incr", "Add to a decimal counter; a missing key counts as 0");
  command->add_option("key", *key, "The key")->required();
  command->add_option("delta", *delta, "The amount to add")->capture_default_str();
  const CLI::Option* ttl = command->add_option(
      "--ttl-ms", *ttl_ms, "Time to live in milliseconds, if this creates the key");
  command->callback([&context, key, delta, ttl_ms, ttl, exit_code] {
    if (ttl->count() > 0 && *ttl_ms == 0)
      throw Failure{absl::InvalidArgumentError(
          "--ttl-ms is 0, it must be at least 1; omit it for a permanent key")};
    WriteOptions options{.ttl = std::chrono::milliseconds(*ttl_ms)};
    auto result =
        OrFail(OrFail(context.client())->Increment(OrFail(context.Bytes(*key)), *delta, options));
    *exit_code = ShowWrite(context, result, ", " + JsonNumber("counter", result.counter),
                           std::to_string(result.counter));
  });
}

}  // namespace

int ShowWrite(const Context& context, const WriteResult& result, const std::string& json_extra,
              const std::string& text) {
  if (context.json()) {
    std::cout << "{\"applied\": " << (result.applied ? "true" : "false") << ", "
              << JsonNumber("version", result.version) << json_extra;
    if (!result.applied) std::cout << ", " << JsonNumber("current_version", result.current_version);
    std::cout << "}\n";
  } else if (!result.applied) {
    std::cout << "not applied: the condition does not hold (current version "
              << result.current_version << ")\n";
  } else if (!text.empty()) {
    std::cout << text << "\n";
  }
  return result.applied ? 0 : kNothing;
}

void AddKvCommands(CLI::App& app, Context& context, int* exit_code) {
  AddGetCommand(app, context, exit_code);
  AddPut(app, context, exit_code);
  AddAppend(app, context, exit_code);
  AddDeleteCommand(app, context, exit_code);
  AddCas(app, context, exit_code);
  AddIncr(app, context, exit_code);
  AddTtlCommands(app, context, exit_code);
  AddScanCommand(app, context);
  AddTxnCommand(app, context, exit_code);
  AddWatchCommand(app, context);
  AddChangesCommand(app, context);
  AddHistoryCommand(app, context, exit_code);
  AddDiffCommand(app, context);
  AddUndoCommand(app, context);
  AddTupleCommands(app, context);
  AddCollectionCommands(app, context, exit_code);
  AddLeaseCommands(app, context);
  AddLockCommand(app, context, exit_code);
  AddElectCommand(app, context);
  AddQueueCommands(app, context, exit_code);
}

}  // namespace kvd::kvctl
