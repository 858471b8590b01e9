#include "proto/foundation/runtime/lifetime.h"

#include <functional>
#include <memory>
#include <optional>

#include "gtest/gtest.h"

namespace kvd {
namespace {

TEST(Lifetime, ABoundCallbackRunsOnlyUntilTheDestruction) {
  std::optional<Lifetime> lifetime(std::in_place);
  int sum = 0;
  std::function<void(std::unique_ptr<int>)> add =
      lifetime->Bind([&sum](std::unique_ptr<int> term) { sum += *term; });
  add(std::make_unique<int>(1));
  lifetime.reset();
  add(std::make_unique<int>(2));
  EXPECT_EQ(sum, 1);
}

TEST(Lifetime, CallbacksThatAreBoundAfterTheEndNeverRun) {
  Lifetime lifetime;
  Lifetime::Observer observer = lifetime.Observe();
  EXPECT_FALSE(observer.expired());
  lifetime.End();
  EXPECT_TRUE(observer.expired());
  lifetime.Bind([] { FAIL(); })();
}

TEST(Lifetime, ARenewalDropsOnlyEarlierCallbacks) {
  Lifetime lifetime;
  int calls = 0;
  auto earlier = lifetime.Bind([] { FAIL(); });
  lifetime.Renew();
  earlier();
  lifetime.Bind([&calls] { ++calls; })();
  EXPECT_EQ(calls, 1);
}

}  // namespace
}  // namespace kvd
