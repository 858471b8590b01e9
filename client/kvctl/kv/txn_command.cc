// txn.
#include <iterator>

#include "absl/strings/str_cat.h"
#include "client/kvctl/kv/kv_commands.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/text/txn_script.h"

namespace kvd::kvctl {
namespace {

struct Outcome {
  std::string failed;  // the first condition that did not hold; empty: all did
  std::vector<std::pair<std::string, std::optional<std::string>>> gets;
  std::vector<std::string> ordered_keys;
};

absl::Status Apply(Transaction& t, const TxnOperation& op, Outcome* outcome) {
  const std::chrono::milliseconds ttl(op.ttl_ms);
  if (op.name == "put") t.Put(op.key, op.value);
  if (op.name == "delete") t.Delete(op.key);
  if (op.name == "append") return t.Append(op.key, op.value);
  if (op.name == "incr")
    return op.ttl_ms == 0 ? t.Increment(op.key, op.delta)
                          : t.IncrementWithTtl(op.key, op.delta, ttl);
  if (op.name == "set-ttl") return t.SetTtl(op.key, ttl);
  if (op.name == "extend-ttl") return t.ExtendTtl(op.key, ttl);
  if (op.name == "remove-ttl") return t.RemoveTtl(op.key);
  if (op.name == "put-ordered") {
    auto created = [outcome](const std::string& key) { outcome->ordered_keys.push_back(key); };
    return t.PutOrdered(op.key, op.value, created, ttl);
  }
  if (op.name != "get") return absl::OkStatus();
  auto value = t.Get(op.key);
  if (!value.ok()) return value.status();
  outcome->gets.emplace_back(op.key, *std::move(value));
  return absl::OkStatus();
}

// Called again if another client gets in the way.
absl::Status Run(Transaction& t, const TxnScript& script, Outcome* outcome) {
  *outcome = Outcome();
  std::vector<std::string> keys;
  for (const TxnCondition& condition : script.conditions) keys.push_back(condition.key);
  if (!keys.empty()) {
    auto values = t.MultiGet(keys);
    if (!values.ok()) return values.status();
    for (size_t i = 0; i < keys.size() && outcome->failed.empty(); ++i) {
      auto holds = script.conditions[i].Holds((*values)[i]);
      if (!holds.ok()) return holds.status();
      if (!*holds) outcome->failed = script.conditions[i].text;
    }
  }
  for (const TxnOperation& op : outcome->failed.empty() ? script.operations : script.otherwise) {
    absl::Status applied = Apply(t, op, outcome);
    if (!applied.ok()) return applied;
  }
  return absl::OkStatus();
}

void Show(const Context& context, const Outcome& outcome) {
  if (context.json()) {
    std::cout << "{\"held\": " << (outcome.failed.empty() ? "true" : "false");
    if (!outcome.failed.empty()) std::cout << ", \"failed\": " << JsonText(outcome.failed);
    std::cout << ", \"gets\": [";
    for (size_t i = 0; i < outcome.gets.size(); ++i) {
      const auto& [key, value] = outcome.gets[i];
      std::cout << (i == 0 ? "" : ", ") << "{" << JsonBytes("key", key)
                << ", \"found\": " << (value ? "true" : "false");
      if (value) std::cout << ", " << JsonBytes("value", *value);
      std::cout << "}";
    }
    for (size_t i = 0; i < outcome.ordered_keys.size(); ++i)
      std::cout << (i == 0 ? "], \"ordered\": [{" : ", {")
                << JsonBytes("key", outcome.ordered_keys[i]) << "}";
    std::cout << "]}\n";
    return;
  }
  for (const auto& [key, value] : outcome.gets) {
    if (value) {
      std::cout << Escape(key) << "\t" << Escape(*value) << "\n";
    } else {
      std::cerr << "kvctl: no such key: " << Escape(key) << "\n";
    }
  }
  for (const std::string& key : outcome.ordered_keys) std::cout << Escape(key) << "\n";
  if (!outcome.failed.empty())
    std::cerr << "kvctl: condition did not hold: " << outcome.failed << "\n";
}

}  // namespace

void AddTxnCommand(CLI::App& app, Context& context, int* exit_code) {
  auto script = std::make_shared<std::string>();
  CLI::App* command =
      app.add_subcommand("txn", "Read and write several keys atomically, with conditions");
  command->add_option("script", *script, "The transaction (default: read from standard input)");
  command->footer(
      "One statement per line, conditions first; quote words that contain spaces:\n"
      "  if stock/hammer > 0          # also = != < <= >=, exists, missing\n"
      "  incr stock/hammer -1         # put KEY VALUE, append KEY TEXT, delete KEY, get KEY\n"
      "  put order/17 hammer\n"
      "  else                         # if a condition does not hold\n"
      "  get stock/hammer\n"
      "With milliseconds: set-ttl KEY MS, extend-ttl KEY MS, incr KEY DELTA MS; also remove-ttl "
      "KEY.\n"
      "put-ordered PREFIX VALUE [MS] creates a unique key, which is printed after the commit.\n"
      "A JSON object or array needs no quotes: put user/1 {\"name\": \"bob\"}\n"
      "Decimal numbers are compared as numbers, other values byte by byte; = '1.10' compares "
      "bytes.\n"
      "incr and append keep a key's TTL and lease; put replaces them.\n"
      "Exit code 1 means that a condition did not hold.");
  command->callback([&context, script, exit_code] {
    std::string text = *script;
    if (text.empty()) {
      if (context.in_shell)
        throw Failure{
            absl::InvalidArgumentError("in the shell, pass the script as one quoted argument")};
      text.assign(std::istreambuf_iterator<char>(std::cin), {});
    }
    TxnScript parsed = OrFail(ParseTxn(text));
    Outcome outcome;
    absl::Status done = OrFail(context.client())->Transact([&](Transaction& t) {
      return Run(t, parsed, &outcome);
    });
    OrFail(done);
    Show(context, outcome);
    *exit_code = outcome.failed.empty() ? 0 : kNothing;
  });
}

}  // namespace kvd::kvctl
