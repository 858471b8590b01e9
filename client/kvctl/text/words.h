// Command lines as text: how the interactive shell reads one, and how commands are printed. Pure
// functions.
#pragma once

#include <string>
#include <vector>

#include "proto/foundation/encoding/split_words.h"

namespace kvd::kvctl {

using kvd::SplitWords;

// The inverse, for any POSIX shell too: quoted where a word needs it.
std::string JoinWords(const std::vector<std::string>& words);

}  // namespace kvd::kvctl
