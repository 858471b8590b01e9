#include "mapreduce/functions/query/totals.h"

#include <cmath>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"

namespace kvd::mapreduce {
namespace {

double DoubleOf(const std::string& number) {
  double value = 0;
  return absl::SimpleAtod(number, &value) ? value : NAN;
}

double ConstantOf(const Syntax& syntax, double least, double most, Compiler* compiler) {
  double value = syntax.kind == Syntax::Kind::kNumber ? DoubleOf(syntax.text) : NAN;
  if (!(value >= least && value <= most))
    compiler->Wrong(absl::StrCat(syntax.name, " must be a number from ", least, " to ", most));
  return value;
}

size_t HeldBytes(std::span<const std::string> texts) {
  size_t bytes = 0;
  for (const std::string& text : texts) bytes += sizeof(std::string) + text.size();
  return bytes;
}

}  // namespace

Item CompileItem(const Syntax& syntax, Compiler* compiler) {
  using Kind = Item::Kind;
  const std::vector<Syntax>& of = syntax.arguments;
  auto is = [&](const char* name, size_t arguments) {
    return syntax.kind == Syntax::Kind::kCall && syntax.text == name && of.size() == arguments;
  };
  if (is("count", 0)) return {Kind::kCount, 0, {compiler->Any({Syntax::Kind::kText, "1"})}};
  if (is("count", 1)) return {Kind::kCount, 0, {compiler->Any(of[0])}};
  if (is("distinct", 1)) return {Kind::kDistinct, 0, {compiler->Any(of[0])}};
  if (is("sum", 1)) return {Kind::kSum, 0, {compiler->Number(of[0])}};
  if (is("avg", 1)) return {Kind::kAverage, 0, {compiler->Number(of[0])}};
  if (is("median", 1)) return {Kind::kPercentile, 50, {compiler->Number(of[0])}};
  // From 1: 0.95 is most often meant as 95.
  if (is("percentile", 2))
    return {Kind::kPercentile, ConstantOf(of[1], 1, 100, compiler), {compiler->Number(of[0])}};
  if (is("min", 1) || is("max", 1)) {
    Operand input = compiler->Any(of[0]);
    if (input.type == Operand::Type::kCell) input = compiler->Number(of[0]);
    return {is("min", 1) ? Kind::kMin : Kind::kMax, 0, {input}};
  }
  if (!is("top", std::max<size_t>(of.size(), 2))) return {Kind::kKey, 0, {compiler->Any(syntax)}};
  Item top{Kind::kTop, ConstantOf(of[0], 1, 10'000, compiler), {compiler->Number(of[1])}};
  for (size_t i = 2; i < of.size(); ++i) top.inputs.push_back(compiler->Any(of[i]));
  return top;
}

bool Total::Higher::operator()(const Ranked& a, const Ranked& b) const {
  return a.first != b.first ? a.first > b.first : a.second < b.second;
}

void Total::Rank(const ExactNumber& number, std::span<const std::string> inputs) {
  auto wanted = static_cast<size_t>(item_->constant);
  if (top_.size() == wanted && number < top_.rbegin()->first) return;
  top_.insert({number, {inputs.begin(), inputs.end()}});
  bytes_ += HeldBytes(inputs);
  if (top_.size() <= wanted) return;
  bytes_ -= HeldBytes(top_.rbegin()->second);
  top_.erase(std::prev(top_.end()));
}

absl::Status Total::Add(std::span<const std::string> inputs) {
  const std::string& text = inputs[0];
  if (text.empty()) return absl::OkStatus();
  absl::StatusOr<ExactNumber> number = ExactNumber();
  if (item_->inputs[0].type == Operand::Type::kNumber) number = ParseNumber(text);
  if (!number.ok()) return number.status();
  ++count_;
  switch (item_->kind) {
    case Item::Kind::kKey:
    case Item::Kind::kCount: break;
    case Item::Kind::kDistinct:
      if (texts_.insert(text).second) bytes_ += HeldBytes(inputs);
      break;
    case Item::Kind::kSum:
    case Item::Kind::kAverage:
      sum_.Add(number->wide ? *number->wide : WideDecimal(number->narrow));
      break;
    case Item::Kind::kMin:
    case Item::Kind::kMax:
      if (std::pair next(*number, text);
          count_ == 1 || (next < extreme_) == (item_->kind == Item::Kind::kMin))
        extreme_ = std::move(next);
      break;
    case Item::Kind::kPercentile:
      numbers_.push_back(DoubleOf(text));
      bytes_ += sizeof(double);
      break;
    case Item::Kind::kTop: Rank(*number, inputs); break;
  }
  return absl::OkStatus();
}

void Total::WriteSubtotal(Writer& w) const {
  std::string state = extreme_.second;
  if (sum_ != WideDecimal()) sum_.Encode(&state);
  w.Varint(count_);
  w.Bytes(state);
}

bool Total::AddSubtotal(Reader& r) {
  uint64_t count = r.Varint();
  std::string_view state = r.Bytes();
  if (item_->kind == Item::Kind::kMin || item_->kind == Item::Kind::kMax) {
    uint64_t before = count_;
    if (!Add({{std::string(state)}}).ok()) return false;
    count_ = before;
  } else if (!state.empty()) {
    WideDecimal sum;
    if (!sum.Decode(&state)) return false;
    sum_.Add(sum);
  }
  count_ += count;
  return r.ok();
}

// Interpolates between the two nearest ranks, as SQL's percentile_cont does.
double Total::Percentile() {
  double rank = item_->constant * static_cast<double>(numbers_.size() - 1) / 100;
  auto below = numbers_.begin() + static_cast<ptrdiff_t>(rank);
  std::nth_element(numbers_.begin(), below, numbers_.end());
  if (below + 1 == numbers_.end()) return *below;
  return std::lerp(*below, *std::min_element(below + 1, numbers_.end()), rank - std::floor(rank));
}

std::vector<std::vector<std::string>> Total::Finish() {
  if (item_->kind == Item::Kind::kCount) return {{std::to_string(count_)}};
  if (item_->kind == Item::Kind::kDistinct) return {{std::to_string(texts_.size())}};
  if (count_ == 0) return {std::vector<std::string>(item_->inputs.size())};
  if (item_->kind == Item::Kind::kPercentile) return {{absl::StrFormat("%.15g", Percentile())}};
  if (item_->kind == Item::Kind::kMin || item_->kind == Item::Kind::kMax)
    return {{extreme_.second}};
  std::vector<std::vector<std::string>> rows;
  for (const Ranked& ranked : top_) rows.push_back(ranked.second);
  if (item_->kind == Item::Kind::kTop) return rows;
  std::string sum;
  sum_.Append(&sum);
  if (item_->kind == Item::Kind::kSum) return {{sum}};
  return {{absl::StrFormat("%.15g", DoubleOf(sum) / static_cast<double>(count_))}};
}

}  // namespace kvd::mapreduce
