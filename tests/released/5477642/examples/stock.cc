// Moves pieces from one place to another, each exactly once: stock ADDRESSES FROM TO PIECES RUN
//
// Where an answer is lost, nobody can say whether the transaction was applied. A receipt that is
// written with it can. RUN tells this run's receipts from others'.
#include "connect.h"

int main(int argc, char** argv) {
  if (argc != 6) {
    std::cerr << "stock ADDRESSES FROM TO PIECES RUN\n";
    return 2;
  }
  auto client = ConnectTo(argv[1]);
  std::string from = argv[2], to = argv[3], run = argv[5];
  for (int i = 0; i < std::atoi(argv[4]); ++i) {
    std::string receipt = "receipts/" + run + "/" + std::to_string(i);
    auto move = [&](kvd::Transaction& t) -> absl::Status {
      auto values = t.MultiGet({receipt, from});
      if (!values.ok()) return values.status();
      if (values->at(0)) return absl::OkStatus();  // an earlier attempt was applied
      if (values->at(1).value_or("0") == "0")
        return absl::NotFoundError(from + " has nothing left");
      t.Put(receipt, "moved");
      absl::Status taken = t.Increment(from, -1);
      return taken.ok() ? t.Increment(to, 1) : taken;
    };
    absl::Status moved;
    do moved = client->Transact(move);
    while (kvd::IsOutcomeUnknown(moved));
    Check(moved);
  }
}
