// The aggregates of two variables: covariance, correlation and linear regression. They are
// expressions over exact sums, so no digits cancel.
#include <utility>

#include "mapreduce/sql/binder/aggregates.h"

namespace kvd::sql {

ExpressionPtr Aggregates::AddRegression(const Syntax& at, const AggregateCall& call) {
  const std::string& name = call.name;
  if (call.arguments.size() != 2) return Mismatch(at, call);
  if (call.distinct) return diagnostics_.Refuse(at, name + "(DISTINCT ...)");
  auto apply = [&](const char* operation, ExpressionPtr a, ExpressionPtr b) {
    return typing_.Call(at, operation, {std::move(a), std::move(b)});
  };
  auto choose = [&](ExpressionPtr condition, ExpressionPtr then, ExpressionPtr otherwise) {
    return typing_.Operation(at, Expression::Kind::kCase,
                             {std::move(condition), std::move(then), std::move(otherwise)});
  };
  Expressions pair;
  for (const ExpressionPtr& argument : call.arguments) {
    const bool is_exact = argument->type == Type::kBigint || argument->type == Type::kNumeric;
    pair.push_back(
        typing_.Cast(at, is_exact ? argument : typing_.Convert(at, argument, Type::kDouble, name),
                     Type::kNumeric));
  }
  // A row counts only if it has both values.
  const ExpressionPtr none = MakeConstant(Type::kNumeric, {});
  const ExpressionPtr y = Filtered(at, call, choose(MakeIsNull(pair[1]), none, pair[0]));
  const ExpressionPtr x = Filtered(at, call, choose(MakeIsNull(pair[0]), none, pair[1]));
  ExpressionPtr n = AddCount(x, /*distinct=*/false);
  if (name == "regr_count") return n;
  auto sum = [this](const ExpressionPtr& of) { return Accumulated(Accumulator::Kind::kSum, of); };
  // n times the sum of the products of the deviations.
  auto spread = [&](const ExpressionPtr& a, const ExpressionPtr& b) {
    const ExpressionPtr products = sum(apply("*", a, b)), of_a = sum(a);
    return apply("-", apply("*", n, products), apply("*", of_a, sum(b)));
  };
  auto is_zero = [&](const ExpressionPtr& a) {
    return typing_.Compare(at, kEqual, a, MakeBigint(0));
  };
  auto ratio = [&](const ExpressionPtr& a, const ExpressionPtr& b) {
    // The further scale gives the quotient all digits of a double.
    const ExpressionPtr precise =
        apply("*", a, MakeConstant(Type::kNumeric, Value::Decimal(1'000'000'000'000'000'000, 18)));
    return typing_.Cast(at, choose(is_zero(b), none, apply("/", precise, b)), Type::kDouble);
  };
  if (name == "regr_avgx" || name == "regr_avgy") return ratio(sum(name.back() == 'x' ? x : y), n);
  if (name == "regr_sxx") return ratio(spread(x, x), n);
  if (name == "regr_syy") return ratio(spread(y, y), n);
  const ExpressionPtr xy = spread(x, y);
  if (name == "regr_sxy") return ratio(xy, n);
  if (name.starts_with("covar"))
    return ratio(xy, apply("*", typing_.Cast(at, n, Type::kNumeric),
                           apply("-", n, MakeBigint(name == "covar_samp" ? 1 : 0))));
  const ExpressionPtr xx = spread(x, x);
  if (name == "regr_slope") return ratio(xy, xx);
  if (name == "regr_intercept") {
    const ExpressionPtr first = apply("*", sum(y), xx);
    return ratio(apply("-", first, apply("*", sum(x), xy)), apply("*", n, xx));
  }
  const ExpressionPtr yy = spread(y, y), square = ratio(apply("*", xy, xy), apply("*", xx, yy));
  if (name == "regr_r2") return choose(is_zero(yy), ratio(xx, xx), square);
  return apply("*", typing_.Call(at, "sign", {xy}), typing_.Call(at, "sqrt", {square}));
}

}  // namespace kvd::sql
