// Holds what begins with PREFIX in memory, kept fresh by a watch: cache ADDRESSES PREFIX. Prints it
// all once the key PREFIX + "end" is there.
#include <map>

#include "connect.h"

int main(int argc, char** argv) {
  if (argc != 3) {
    std::cerr << "cache ADDRESSES PREFIX\n";
    return 2;
  }
  auto client = ConnectTo(argv[1]);
  std::string start = argv[2], end = start;
  ++end.back();

  std::map<std::string, std::string> cache;
  kvd::ScanOptions all;
  all.start = start;
  all.end = end;
  auto scanner = client->Scan(all);
  while (scanner->Next()) cache[scanner->key()] = scanner->value().bytes;
  Check(scanner->status());

  // From the instant of the scan on: nothing is missed, nothing comes twice.
  kvd::WatchOptions changes;
  changes.start = start;
  changes.end = end;
  changes.after = scanner->timestamp();
  auto watcher = client->Watch(changes);
  while (!cache.count(start + "end")) {
    auto next = watcher->Next();
    Check(next.status());
    for (const kvd::Change& change : next->changes) {
      if (change.deleted) {
        cache.erase(change.key);
      } else {
        cache[change.key] = change.value;
      }
    }
  }
  for (const auto& [key, value] : cache) std::cout << key << " = " << value << "\n";
}
