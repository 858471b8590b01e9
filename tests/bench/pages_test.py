"""The figures in the manual are those in results/. `run.py --pages` writes them again."""
import unittest

from driver import pages
from driver.benchmark import all_benchmarks, figure


class PagesTest(unittest.TestCase):
    maxDiff = None

    def test_pages_agree_with_the_results(self):
        for file, text in pages.render(pages.load()).items():
            self.assertEqual(file.read_text(), text, file)

    def test_each_result_has_one_table(self):
        self.assertCountEqual(pages.published(), pages.load())

    def test_the_readme_and_the_overview_have_the_headlines(self):
        for file in pages.page_files()[:2]:
            self.assertIn(pages.headlines(pages.load()), file.read_text())

    def test_a_changed_figure_changes_its_page_and_the_headlines(self):
        records = pages.load()
        records["jobs"]["rows"][0][1] = "123.456"
        changed = [file.name for file, text in pages.render(records).items() if "123.456" in text]
        self.assertEqual(changed, ["README.md", "performance.md", "jobs.md"])

    def test_a_benchmark_can_replace_each_result(self):
        for name, record in pages.load().items():
            with self.subTest(name):
                one = all_benchmarks()[name]
                self.assertIn(f'"{name}": {{', (pages.RESULTS / f"{one.topic}.json").read_text())
                self.assertLessEqual(set(record["columns"]), set(one.columns))
                self.assertEqual({len(row) for row in record["rows"]}, {len(record["columns"])})
                program, its_name, *settings = record["command"].split()
                self.assertEqual((program, its_name), ("tests/bench/run.py", name))
                for setting in settings:
                    one.parse(*setting.split("=", 1))

    def test_figures(self):
        self.assertEqual([figure(cell) for cell in (None, 4, 0.5, 1.0, 9.999, 99.99, 12345.6)],
                         ["", "4", "0.500", "1.00", "10.0", "100", "12,346"])


if __name__ == "__main__":
    unittest.main()
