// The interactive shell: the same commands, with history and completion.
#include <editline/readline.h>
#include <langinfo.h>
#include <unistd.h>

#include <clocale>
#include <cstdlib>
#include <cstring>
#include <optional>

#include "client/kvctl/common/context.h"
#include "client/kvctl/completion.h"
#include "client/kvctl/text/sql_text.h"
#include "client/kvctl/text/typed_line.h"

namespace kvd::kvctl {
namespace {

// All commands, and the shell's own words.
const std::vector<std::string>& ShellWords() {
  static const std::vector<std::string> kWords = [] {
    CLI::App app;
    Context context;
    int exit_code = 0;
    AddCommandLine(app, context, &exit_code, /*in_shell=*/true);
    std::vector<std::string> words = CommandNames(app);
    words.insert(words.end(), {"exit", "help", "quit"});
    return words;
  }();
  return kWords;
}

char* NextWord(const char* text, int state) {
  static size_t next;
  if (state == 0) next = 0;
  while (next < ShellWords().size()) {
    const std::string& word = ShellWords()[next++];
    if (word.compare(0, std::strlen(text), text) == 0) return strdup(word.c_str());
  }
  return nullptr;
}

char** Complete(const char* text, int start, int) {
  return start == 0 ? rl_completion_matches(text, NextWord) : nullptr;
}

std::string HistoryFile() {
  const char* home = std::getenv("HOME");
  return home == nullptr ? "" : std::string(home) + "/.kvctl_history";
}

// libedit discards the characters that its locale lacks, and the default locale has only ASCII.
void UseTerminalEncoding() {
  const std::string ascii = nl_langinfo(CODESET);
  if (std::setlocale(LC_CTYPE, "") == nullptr || nl_langinfo(CODESET) == ascii)
    (void)std::setlocale(LC_CTYPE, "C.UTF-8");
}

// One line of input; nothing at the end.
std::optional<std::string> ReadLine() {
  if (!isatty(0)) {
    std::string line;
    if (!std::getline(std::cin, line)) return std::nullopt;
    // Editors on Windows add a byte order mark and carriage returns.
    if (line.starts_with("\xef\xbb\xbf")) line.erase(0, 3);
    if (line.ends_with('\r')) line.pop_back();
    return line;
  }
  std::cout.flush();
  char* line = readline("kvctl> ");
  if (line == nullptr) {
    std::cout << "\n";
    return std::nullopt;
  }
  std::string text = line;
  free(line);
  if (!text.empty()) add_history(text.c_str());
  return text;
}

// Nothing unless `word` is an option of sql, or a global one. Else whether it takes a value.
std::optional<bool> FindSqlOption(const std::string& word) {
  CLI::App app;
  Context context;
  int exit_code = 0;
  AddCommandLine(app, context, &exit_code, /*in_shell=*/true);
  const CLI::Option* option = app.get_subcommand("sql")->get_option_no_throw(word);
  if (option == nullptr) option = app.get_option_no_throw(word);
  return option == nullptr ? std::nullopt : std::optional(option->get_items_expected_max() > 0);
}

// In SQL, an option after the statement would be a comment.
absl::Status CheckNoTrailingOption(const std::string& statement) {
  bool quoted = false;
  for (size_t at = 0; at < statement.size(); ++at) {
    quoted ^= statement[at] == '\'';
    if (quoted || statement.compare(at, 2, "--") != 0) continue;
    std::string word = statement.substr(at, statement.find_first_of(" =", at) - at);
    if (word.size() == 2 || !FindSqlOption(word)) break;
    return absl::InvalidArgumentError(word + " would be an SQL comment here: write sql " + word +
                                      " ... before the statement");
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<std::string>> SplitLine(const std::string& line) {
  auto takes_value = [](const std::string& word) { return FindSqlOption(word).value_or(false); };
  if (auto sql = SplitSqlLine(line, takes_value)) {
    if (absl::Status valid = CheckNoTrailingOption(sql->back()); !valid.ok()) return valid;
    return *std::move(sql);
  }
  auto typed = SplitTypedLine(line, /*comments=*/false);
  if (!typed.ok()) return typed.status();
  std::vector<std::string> words;
  for (TypedWord& word : *typed) words.push_back(std::move(word.text));
  return words;
}

// The exit code of one line; nothing if the shell ends with it.
std::optional<int> RunLine(Context& context, const std::string& line) {
  auto typed = SplitLine(line);
  if (!typed.ok()) {
    std::cerr << "kvctl: " << typed.status().message() << "\n";
    return 2;
  }
  std::vector<std::string> words = *std::move(typed);
  if (words.empty() || words[0].starts_with('#')) return 0;
  if (words[0] == "exit" || words[0] == "quit") return std::nullopt;
  if (words[0] == "help") words = {"--help"};
  // Options of a line hold for it alone.
  std::string output = context.output;
  bool hex = context.hex;
  int exit_code = RunCommand(words, context, /*in_shell=*/true);
  context.output = output;
  context.hex = hex;
  return exit_code;
}

void RunShell(Context& context, int* exit_code) {
  bool interactive = isatty(0);
  std::string history = HistoryFile();
  if (interactive) {
    UseTerminalEncoding();
    using_history();
    if (!history.empty()) read_history(history.c_str());
    rl_attempted_completion_function = Complete;
    std::cout << "kvctl shell. Type help for the commands, exit to leave.\n";
  }
  while (auto line = ReadLine()) {
    auto ended = RunLine(context, *line);
    if (!ended) break;
    // A script must not end well because its last line did.
    if (interactive || *exit_code == 0) *exit_code = *ended;
  }
  if (interactive && !history.empty()) write_history(history.c_str());
}

}  // namespace

void AddShellCommand(CLI::App& app, Context& context, int* exit_code) {
  CLI::App* shell =
      app.add_subcommand("shell", "Run commands interactively, or from standard input");
  shell->footer(
      "With commands from standard input, all are run, and the exit code is the first nonzero "
      "one.\n"
      "A line that begins with SELECT, WITH, CREATE or EXPLAIN is an SQL statement.");
  shell->callback([&context, exit_code] { RunShell(context, exit_code); });
}

}  // namespace kvd::kvctl
