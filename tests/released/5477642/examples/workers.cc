// A work queue: workers ADDRESSES push COUNT puts work into it, workers ADDRESSES work does it,
// until there has been nothing to do for five seconds.
#include <kvd/recipes.h>

#include "connect.h"

int main(int argc, char** argv) {
  std::string what = argc > 2 ? argv[2] : "";
  if (what != "push" && what != "work") {
    std::cerr << "workers ADDRESSES push COUNT, or workers ADDRESSES work\n";
    return 2;
  }
  auto client = ConnectTo(argv[1]);
  for (int i = 0; what == "push" && i < std::atoi(argv[3]); ++i)
    Check(kvd::PushWork(client.get(), "work", std::to_string(i)));
  while (what == "work") {
    kvd::HoldOptions options;
    options.ttl = std::chrono::seconds(2);
    options.wait = std::chrono::seconds(5);
    auto work = kvd::TakeWork(client.get(), "work", options);
    if (absl::IsDeadlineExceeded(work.status())) return 0;
    Check(work.status());
    // The result counts only if nobody else has got the work meanwhile.
    kvd::WriteOptions still_mine;
    still_mine.conditions = {(*work)->StillHeld()};
    std::string square =
        std::to_string(std::atoi((*work)->value().c_str()) * std::atoi((*work)->value().c_str()));
    auto put = client->Put("squares/" + (*work)->value(), square, still_mine);
    if (put.ok() && put->applied) (void)(*work)->Done();
  }
}
