"""A store whose commands return both output streams."""
import subprocess

from stores import Cluster


class Store(Cluster):
    def both(self, *words, text="", code=0, user=None):
        """Returns standard output and standard error."""
        done = subprocess.run(list(map(str, [*self.kvctl(user), *words])), input=text,
                              capture_output=True, text=True, check=False)
        assert done.returncode == code, (words, done.returncode, done.stderr)
        return done.stdout, done.stderr

    def load(self, table, text, *flags, name="f", code=0):
        """Imports CSV, and returns standard error."""
        return self.both("import", "-", "--prefix", f"{table}/", "--name", name, "--format", "csv",
                         "--header", "yes", *flags, text=text, code=code)[1]

    def sql(self, statement, *flags, **options):
        """Returns the rows as CSV, separated by spaces, and standard error."""
        out, err = self.both("sql", "--format", "csv", statement, *flags, **options)
        return " ".join(out.splitlines()[1:]), err

    def undo(self, printed):
        """Runs the undo that a command has printed, and returns standard error."""
        words = printed.rpartition(" undo ")[2].split()
        return self.both("undo", *words)[1]
