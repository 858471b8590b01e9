// What the examples have in common: a client of the stores in the first argument.
#pragma once

#include <kvd/client.h>

#include <cstdlib>
#include <iostream>
#include <memory>
#include <sstream>
#include <string>

inline std::unique_ptr<kvd::Client> ConnectTo(const std::string& addresses) {
  kvd::ClientOptions options;
  options.addresses.clear();
  std::istringstream list(addresses);
  for (std::string address; std::getline(list, address, ',');) options.addresses.push_back(address);
  options.deadline = std::chrono::seconds(60);
  auto client = kvd::Client::Connect(options);
  if (client.ok()) return *std::move(client);
  std::cerr << client.status() << "\n";
  std::exit(1);
}

// Ends the program if something has failed.
inline void Check(const absl::Status& status) {
  if (status.ok()) return;
  std::cerr << status << "\n";
  std::exit(1);
}
