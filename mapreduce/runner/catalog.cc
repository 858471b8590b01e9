#include "mapreduce/runner/catalog.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "mapreduce/functions/registry.h"
#include "mapreduce/runner/guest_code.h"
#include "mapreduce/worker/host/pipe_command.h"
#include "proto/foundation/base/status_message.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::jobs {
namespace {

namespace wire = mapreduce::wire;

wire::Role RoleOf(Role role) {
  switch (role) {
    case Role::kMap: return wire::Role::kMap;
    case Role::kCombine: return wire::Role::kCombine;
    case Role::kReduce: return wire::Role::kReduce;
    case Role::kPartition: break;
  }
  return wire::Role::kPartition;
}

absl::Status CheckBuiltin(Role role, const Code& code) {
  switch (role) {
    case Role::kMap: return mapreduce::MakeMap(code.text, code.parameters).status();
    case Role::kCombine:
    case Role::kReduce: return mapreduce::MakeReduce(code.text, code.parameters).status();
    case Role::kPartition: break;
  }
  return absl::NotFoundError(absl::StrCat("there is no built-in partition function ",
                                          Printable(code.text),
                                          "; there are no built-in partition functions"));
}

}  // namespace

absl::Status CodeCatalog::CheckGuest(Role role, const Code& code) const {
  mapreduce::GuestSpec spec;
  spec.job = "check";
  spec.task = wire::NameOf(RoleOf(role));
  spec.role = RoleOf(role);
  SetGuestCode(code, &spec);
  if (code.kind == CodeKind::kPipe)
    return mapreduce::FindPipeCommand(guests_, code.text, spec.parameters).status();
  absl::Status status = mapreduce::CheckCode(guests_, std::move(spec));
  if (status.ok() || absl::IsUnavailable(status)) return status;
  // There is no job yet that could be named.
  std::string_view why = FromAbsl(status.message());
  std::string where = absl::StrCat("job \"check\", task ", wire::NameOf(RoleOf(role)));
  if (why.substr(0, where.size()) == where) why.remove_prefix(where.size());
  for (std::string_view more : {", at no record", ": "}) {
    if (why.substr(0, more.size()) == more) why.remove_prefix(more.size());
  }
  return absl::InvalidArgumentError(ToAbsl(why));
}

absl::Status CodeCatalog::Check(Role role, const Code& code) const {
  absl::Status status =
      code.kind == CodeKind::kBuiltin ? CheckBuiltin(role, code) : CheckGuest(role, code);
  return WithPrefix(status, wire::NameOf(RoleOf(role)), ": ");
}

}  // namespace kvd::jobs
