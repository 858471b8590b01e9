"""Seeded tables with those columns of TPC-H that tpch_queries.sql reads.

Columns have fewer distinct values than in TPC-H, so that a thousand orders give each query rows.
"""
import datetime
import random

from engines import Table

REGIONS = {"AFRICA": ["KENYA", "MOROCCO"], "AMERICA": ["BRAZIL", "CANADA"],
           "ASIA": ["CHINA", "INDIA", "INDONESIA", "JAPAN", "VIETNAM"], "EUROPE": ["FRANCE"]}
NATIONS = [(name, region) for region, names in enumerate(REGIONS.values()) for name in names]
FIRST_DAY, TODAY = datetime.date(1993, 6, 1), datetime.date(1995, 6, 17)
WORDS = "parcel late, early \"fragile\" returned invoice paid pending call the depot".split()


def table(name, columns, rows):
    """`columns`: words NAME or NAME:TYPE. The default type is bigint."""
    types = dict((word + ":bigint").split(":")[:2] for word in columns.split())
    return Table(name, types, [list(map(str, row)) for row in rows])


def money(cents):
    return f"{cents / 100:.2f}"


def days(count):
    return datetime.timedelta(days=count)


def customer(chance, key):
    return (key, f"Customer#{key:09}", f"{chance.randint(1, 999)}, Street {key % 97}",
            chance.randrange(len(NATIONS)), f"{chance.randint(10, 34)}-555-{key % 1000:03}-0100",
            money(chance.randint(-99_999, 999_999)),
            chance.choice(["BUILDING", "MACHINERY", "FURNITURE"]),
            " ".join(chance.choices(WORDS, k=6)))


def part(chance, key):
    return (key, chance.choice(["Brand#12", "Brand#23", "Brand#34", "Brand#45"]),
            f"{chance.choice(['PROMO', 'STANDARD', 'ECONOMY'])} {chance.choice(['TIN', 'STEEL'])}",
            chance.randint(1, 18),
            f"{chance.choice(['SM', 'MED', 'LG'])} {chance.choice(['CASE', 'BOX', 'BAG', 'PKG'])}")


def order(chance, key, customers):
    # A tenth is late enough for the condition of Q1 to exclude some rows.
    day = chance.randrange(900) if chance.random() < 0.9 else chance.randint(1800, 1950)
    return (key, chance.randint(1, customers), FIRST_DAY + days(day),
            chance.choice(["1-URGENT", "2-HIGH", "3-MEDIUM", "5-LOW"]), 0)


def line_item(chance, key, ordered, parts, suppliers):
    quantity, shipped = chance.randint(1, 40), ordered + days(chance.randint(1, 121))
    received = shipped + days(chance.randint(1, 30))
    return (key, chance.randint(1, parts), chance.randint(1, suppliers), money(quantity * 100),
            money(quantity * chance.randint(90_000, 200_000)), money(chance.randint(0, 10)),
            money(chance.randint(0, 8)), chance.choice("RA") if received <= TODAY else "N",
            "O" if shipped > TODAY else "F", shipped, ordered + days(chance.randint(30, 90)),
            received, chance.choice(["DELIVER IN PERSON", "NONE"]),
            chance.choice(["AIR", "AIR REG", "MAIL", "SHIP", "RAIL"]))


def generate(seed, order_count):
    chance = random.Random(seed)
    customers, parts, suppliers = order_count // 10, order_count // 7, order_count // 40
    orders = [order(chance, key, customers) for key in range(1, order_count + 1)]
    return [
        table("region", "r_regionkey r_name:text", enumerate(REGIONS)),
        table("nation", "n_nationkey n_name:text n_regionkey",
              ((key, *nation) for key, nation in enumerate(NATIONS))),
        table("supplier", "s_suppkey s_nationkey",
              ((key, chance.randrange(len(NATIONS))) for key in range(1, suppliers + 1))),
        table("customer", "c_custkey c_name:text c_address:text c_nationkey c_phone:text"
              " c_acctbal:numeric c_mktsegment:text c_comment:text",
              (customer(chance, key) for key in range(1, customers + 1))),
        table("part", "p_partkey p_brand:text p_type:text p_size p_container:text",
              (part(chance, key) for key in range(1, parts + 1))),
        table("orders", "o_orderkey o_custkey o_orderdate:date o_orderpriority:text o_shippriority",
              orders),
        table("lineitem", "l_orderkey l_partkey l_suppkey l_quantity:numeric"
              " l_extendedprice:numeric l_discount:numeric l_tax:numeric l_returnflag:text"
              " l_linestatus:text l_shipdate:date l_commitdate:date l_receiptdate:date"
              " l_shipinstruct:text l_shipmode:text",
              (line_item(chance, key, ordered, parts, suppliers)
               for key, _, ordered, *_ in orders for _ in range(chance.randint(1, 7))))]
