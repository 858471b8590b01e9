// Uses one recipe as a program of its own, so that a test can pause it:
//   recipe_user ADDRESSES barrier NAME    arrives as one of three
//   recipe_user ADDRESSES work QUEUE      takes a piece of work, and is done once it has lost it
#include <iostream>
#include <thread>

#include "absl/strings/str_split.h"
#include "kvd/recipes.h"

namespace {

constexpr std::chrono::seconds kTtl(2);

absl::Status Work(kvd::Client* client, const std::string& queue) {
  auto work = kvd::TakeWork(client, queue, {.ttl = kTtl});
  if (!work.ok()) return work.status();
  std::cout << "took " << (*work)->value() << std::endl;
  while ((*work)->Holds()) std::this_thread::sleep_for(std::chrono::milliseconds(10));
  return (*work)->Done();
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) return 2;
  kvd::ClientOptions options;
  options.addresses = absl::StrSplit(argv[1], ',');
  auto client = kvd::Client::Connect(options);
  if (!client.ok()) return 3;
  std::string name = argv[3];
  absl::Status ended =
      std::string(argv[2]) == "work"
          ? Work(client->get(), name)
          : kvd::ArriveAtBarrier(client->get(), name, 3, std::chrono::minutes(1), kTtl);
  std::cout << "ended " << absl::StatusCodeToString(ended.code()) << std::endl;
  return 0;
}
