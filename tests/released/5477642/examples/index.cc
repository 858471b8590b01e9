// People by their names, and an index by their addresses that is never out of step: index ADDRESSES
// CHANGES gives so many people new addresses, at random.
#include <random>

#include "connect.h"

absl::Status Register(kvd::Transaction& t, const std::string& name, const std::string& mail) {
  std::string person = "people/" + name, entry = "mails/" + mail;
  auto known = t.MultiGet({person, entry});
  if (!known.ok()) return known.status();
  const auto& [before, owner] = std::pair(known->at(0), known->at(1));
  if (owner && *owner != name) return absl::AlreadyExistsError(mail + " is " + *owner + "'s");
  if (before) t.Delete("mails/" + *before);
  t.Put(person, mail);
  t.Put(entry, name);
  return absl::OkStatus();
}

int main(int argc, char** argv) {
  if (argc != 3) {
    std::cerr << "index ADDRESSES CHANGES\n";
    return 2;
  }
  auto client = ConnectTo(argv[1]);
  std::mt19937 random(std::random_device{}());
  for (int i = 0; i < std::atoi(argv[2]); ++i) {
    std::string name = "p" + std::to_string(random() % 10);
    std::string mail = "m" + std::to_string(random() % 15);
    absl::Status done =
        client->Transact([&](kvd::Transaction& t) { return Register(t, name, mail); });
    // Applied or not: both keys say the same.
    if (!absl::IsAlreadyExists(done) && !kvd::IsOutcomeUnknown(done)) Check(done);
  }
}
