// The C++ worker of shared_recipes_test.py: shared_worker ADDRESSES. It compiles with the
// headers of each release from 0.2.0 on.
#include <cstdlib>
#include <iostream>
#include <sstream>

#include "kvd/recipes.h"
#if __has_include("kvd/collection.h")
#include "kvd/collection.h"
#endif

namespace {

void Check(const absl::Status& status) {
  if (status.ok()) return;
  std::cerr << status << std::endl;
  std::_Exit(1);
}

template <class T>
T Checked(absl::StatusOr<T> result) {
  Check(result.status());
  return *std::move(result);
}

kvd::HoldOptions Patient() {
  kvd::HoldOptions options;
  options.ttl = options.wait = std::chrono::minutes(2);
  return options;
}

void PushUnderLock(kvd::Client* client, const std::string& item) {
  const auto lock = Checked(kvd::AcquireLock(client, "lock", Patient()));
  const std::string line = std::to_string(lock->number()) + " " + item + "\n";
  Checked(client->Append("log", line));
  Check(kvd::PushWork(client, "mail", item));
  Checked(client->Append("log", line));
  Check(lock->Release());
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  kvd::ClientOptions options;
  options.addresses.clear();
  std::istringstream list(argv[1]);
  for (std::string address; std::getline(list, address, ',');) options.addresses.push_back(address);
  options.deadline = std::chrono::minutes(1);
  const auto client = Checked(kvd::Client::Connect(options));
  for (std::string item, id, record; std::cin >> item >> id >> record;) {
    PushUnderLock(client.get(), item);
    const auto work = Checked(kvd::TakeWork(client.get(), "mail", Patient()));
#if __has_include("kvd/collection.h")
    const kvd::Collection users(client.get(), "users");
    const absl::Status written =
        record == "null" ? users.Delete(id).status() : users.Put(id, record);
    if (!absl::IsAlreadyExists(written) && !absl::IsUnknown(written)) Check(written);
#endif
    Check(work->Done());
    std::cout << work->value() << std::endl;
  }
  return 0;
}
