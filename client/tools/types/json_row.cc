// ClassifyJson: validates a value and classifies its top-level fields in one pass.
#include <nlohmann/json.hpp>

#include "client/tools/types/cell_kind.h"

namespace kvd::tables {
namespace {

class MemberClassifier final : public nlohmann::json::json_sax_t {
 public:
  explicit MemberClassifier(JsonRow* row) : row_(row) {}

  bool null() override { return Set(CellKind::kNull, ""); }
  bool boolean(bool value) override { return Set(CellKind::kBoolean, value ? "true" : "false"); }
  bool number_integer(int64_t value) override { return SetNumber(std::to_string(value)); }
  bool number_unsigned(uint64_t value) override { return SetNumber(std::to_string(value)); }
  bool number_float(double, const std::string& text) override { return SetNumber(text); }
  bool string(std::string& text) override { return Set(ClassifyJsonString(text), text); }
  bool binary(binary_t&) override { return false; }
  bool start_object(size_t) override {
    if (depth_ == 0) row_->is_object = true;
    return Open("{...}");
  }
  bool end_object() override { return Close(); }
  bool start_array(size_t) override { return Open("[...]"); }
  bool end_array() override { return Close(); }
  bool key(std::string& name) override {
    if (depth_ != 1) return true;
    // The strings of the previous row are reused.
    if (members_ == row_->members.size()) row_->members.emplace_back();
    row_->members[members_++].name = name;
    return true;
  }
  bool parse_error(size_t, const std::string&, const nlohmann::json::exception&) override {
    return false;
  }

  size_t members() const { return members_; }

 private:
  bool Set(CellKind kind, std::string_view text) {
    if (depth_ != 1 || !row_->is_object) return true;
    JsonMember& member = row_->members[members_ - 1];
    member.kind = kind;
    member.text = text;
    return true;
  }
  bool SetNumber(const std::string& text) {
    CellKind kind = ClassifyCell(text);
    return Set(kind == CellKind::kText ? CellKind::kJson : kind, text);
  }
  bool Open(std::string_view text) {
    Set(CellKind::kJson, text);
    ++depth_;
    return true;
  }
  bool Close() {
    --depth_;
    return true;
  }

  JsonRow* const row_;
  size_t depth_ = 0;
  size_t members_ = 0;
};

}  // namespace

bool ClassifyJson(std::string_view text, JsonRow* row) {
  row->is_object = false;
  MemberClassifier classifier(row);
  // The parser would stop at a zero byte.
  bool valid = text.find('\0') == text.npos && nlohmann::json::sax_parse(text, &classifier);
  row->members.resize(classifier.members());
  return valid;
}

}  // namespace kvd::tables
