#include "mapreduce/functions/join_sides.h"

#include <algorithm>
#include <utility>

namespace kvd::mapreduce {

void JoinSides::AddSide(ParameterReader* p, const std::string& side, const std::string& parameter,
                        const Selection::Compile& compile) {
  Side added{side == "left" ? kLeftTag : kRightTag, p->Text(side), std::nullopt};
  if (compile) added.rows.emplace(p, parameter, compile, side + "-");
  sides_.push_back(std::move(added));
  if (sides_.size() < 2) return;
  if (sides_[0].prefix == sides_[1].prefix) p->Wrong("right", "it must differ from 'left'");
  if (sides_[0].prefix.size() < sides_[1].prefix.size()) std::swap(sides_[0], sides_[1]);
}

absl::Status JoinSides::Map(std::span<const Record> batch, Emitter* out) {
  while (!batch.empty()) {
    Side* side = SideOf(batch[0]);
    size_t count = 1;
    while (count < batch.size() && SideOf(batch[count]) == side) ++count;
    if (side == nullptr) {
      out->Count("rows_of_neither_side", static_cast<int64_t>(count));
    } else if (absl::Status status = MapSide(side, batch.first(count), out); !status.ok()) {
      return status;
    }
    batch = batch.subspan(count);
  }
  for (Side& side : sides_) {
    if (side.rows) side.rows->CountNulls(out);
  }
  return absl::OkStatus();
}

absl::Status JoinSides::Finish(Emitter* out) {
  for (Side& side : sides_) {
    if (side.rows) side.rows->CountFields(out);
  }
  return absl::OkStatus();
}

JoinSides::Side* JoinSides::SideOf(const Record& record) {
  for (Side& side : sides_) {
    if (record.key.starts_with(side.prefix)) return &side;
  }
  return nullptr;
}

absl::Status JoinSides::MapSide(Side* side, std::span<const Record> records, Emitter* out) {
  if (!side->rows) {
    for (const Record& record : records) {
      const std::string_view key = record.key.substr(side->prefix.size());
      absl::Status status = EmitRow(side->tag, record.value, {&key, 1}, out);
      if (!status.ok()) return Blame(status, function_, record);
    }
    return absl::OkStatus();
  }
  Selection& rows = *side->rows;
  auto emit = [&](const Record&, std::span<const std::string_view> values) {
    if (values[0].data() == nullptr) out->Count("rows_without_field", 1);
    // Null equals nothing.
    if (side->tag == kRightTag && std::ranges::count(values.first(keys_), "") > 0)
      return absl::OkStatus();
    return EmitRow(side->tag, rows.row(), values, out);
  };
  auto failure = rows.ForRows(records, std::ref(emit));
  return failure ? Blame(failure->status, function_, *failure->record) : absl::OkStatus();
}

}  // namespace kvd::mapreduce
