// Of all that run, one leads and writes its number: leader ADDRESSES OWNER
#include <kvd/recipes.h>

#include <thread>

#include "connect.h"

int main(int argc, char** argv) {
  if (argc != 3) {
    std::cerr << "leader ADDRESSES OWNER\n";
    return 2;
  }
  auto client = ConnectTo(argv[1]);
  kvd::HoldOptions options;
  options.ttl = std::chrono::seconds(2);
  options.owner = argv[2];
  while (true) {
    auto office = kvd::Lead(client.get(), "election", options);
    if (!office.ok()) continue;
    std::cout << "leads as number " << (*office)->number() << std::endl;
    // One that was paused for long still thinks that it leads. Its write is not applied.
    kvd::WriteOptions still_leading;
    still_leading.conditions = {(*office)->StillHeld()};
    while ((*office)->Holds()) {
      (void)client->Put("reign", std::to_string((*office)->number()), still_leading);
      std::this_thread::sleep_for(std::chrono::milliseconds(20));
    }
  }
}
