// tuple pack, tuple unpack.
#include "absl/strings/escaping.h"
#include "client/kvctl/kv/kv_commands.h"
#include "client/kvctl/kv/tuple_text.h"
#include "client/kvctl/text/format.h"
#include "proto/foundation/encoding/hex.h"

namespace kvd::kvctl {

void AddTuplesFlag(CLI::App* command, bool* tuples) {
  command->add_flag("--tuples", *tuples,
                    "Show tuple keys as their elements; in JSON, as key_tuple");
}

void AddTupleCommands(CLI::App& app, Context& context) {
  auto argument = std::make_shared<std::string>();
  auto show = [&context](const char* name, const std::string& text) {
    std::cout << (context.json() ? "{" + JsonBytes(name, text) + "}" : text) << "\n";
  };
  CLI::App* group = app.add_subcommand("tuple", "Encode and decode tuple keys");
  group->require_subcommand(1);

  CLI::App* pack = group->add_subcommand("pack", "Print a tuple's key in hexadecimal, for --hex");
  pack->add_option("elements", *argument, R"(A JSON array, such as ["orders", 17])")->required();
  pack->callback([argument, show] {
    show("hex", absl::BytesToHexString(OrFail(tuple::Pack(OrFail(ParseJsonTuple(*argument))))));
  });

  CLI::App* unpack = group->add_subcommand("unpack", "Print the elements of a tuple key");
  unpack->add_option("key", *argument, "The key in hexadecimal")->required();
  unpack->callback([argument, show] {
    std::optional<std::string> key = FromHex(*argument);
    if (!key) throw Failure{absl::InvalidArgumentError(Escape(*argument) + " is not hexadecimal")};
    show("tuple", tuple::ToText(OrFail(tuple::Unpack(*key))));
  });
}

}  // namespace kvd::kvctl
