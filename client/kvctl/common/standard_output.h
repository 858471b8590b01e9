// Standard output of a command whose answer must arrive.
#pragma once

namespace kvd::kvctl {

// From now on std::cout ends the program when it can't be written: with the cause on standard error
// and exit code kFileFailed. Nothing that a command does after that could be told. Standard input
// is read without the C library's buffer, so that std::cin.bad() tells of errors. To be called
// once, before either is used.
void GuardStandardOutput();

}  // namespace kvd::kvctl
