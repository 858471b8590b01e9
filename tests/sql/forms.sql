VALUES (1, 'a'), (2.5, NULL) ORDER BY 1 DESC LIMIT 1
SELECT NULL AS x, '2021-03-28' AS y UNION SELECT a, d FROM t1
SELECT a FROM t1 UNION SELECT b FROM t2 ORDER BY a DESC LIMIT 3 OFFSET 1
(SELECT id FROM t1 ORDER BY id LIMIT 2) UNION ALL (SELECT id FROM t2 ORDER BY id DESC LIMIT 1)
SELECT a FROM t1 UNION ALL SELECT a FROM t2 INTERSECT SELECT b FROM t3 EXCEPT ALL SELECT 1
SELECT count(*) FROM (SELECT a FROM large UNION ALL SELECT a FROM empty UNION ALL SELECT 1) u
WITH w AS (SELECT a FROM t1) SELECT * FROM w EXCEPT SELECT a + 1 FROM w
SELECT (SELECT max(a) FROM t1 UNION SELECT max(a) FROM t1), (VALUES (1))
SELECT id FROM t1 WHERE (a, b) IN (VALUES (1, 2), (0, 0), (3, NULL)) IS NOT FALSE
SELECT id FROM t1 WHERE (a, b) = (SELECT a, b FROM t1 ORDER BY a, b LIMIT 1)
SELECT count(*), sum(a), GROUPING(a) FROM empty GROUP BY GROUPING SETS ((), (a), ())
SELECT a, b, count(*) FROM t1 GROUP BY ROLLUP (1, 2)
SELECT 'all' AS label, a, count(*) FROM t1 GROUP BY ROLLUP (label, a)
SELECT count(*) FROM t1 GROUP BY ()
SELECT * FROM (SELECT a, b, count(*) FROM t1 GROUP BY a, CUBE (b)) c WHERE b IS NULL AND a > 0
SELECT id, sum(a) OVER w, rank() OVER (v ORDER BY b), min(a) OVER (v ORDER BY id ROWS 2 PRECEDING) FROM t1 WINDOW v AS (PARTITION BY p), w AS (v ORDER BY id)
SELECT id FROM t1 ORDER BY row_number() OVER (ORDER BY a, id) LIMIT 3
SELECT a, sum(sum(b)) OVER (ORDER BY GROUPING(a), a) FROM t1 GROUP BY ROLLUP (a)
SELECT * FROM (SELECT id, a, row_number() OVER (PARTITION BY a ORDER BY id) AS n FROM large) w WHERE n <= 2 AND id > 10 AND a < 3
SELECT DISTINCT ON (1) a, count(*) FROM t1 GROUP BY a, b ORDER BY 1, 2 DESC
SELECT generate_series(1, a) * 2 AS twice, id FROM t3
SELECT generate_series(1, count(*)) FROM t3
SELECT DISTINCT jsonb_object_keys(j) FROM large WHERE jsonb_typeof(j) = 'object'
SELECT g, count(id) FROM generate_series(0, 9) g LEFT JOIN t1 ON a = g GROUP BY g
SELECT count(*) FROM large JOIN generate_series(1, 100000) AS g(id) USING (id)
SELECT * FROM generate_series(9223372036854775806, 9223372036854775807)
SELECT * FROM generate_series(date '2021-01-31', date '2021-05-01', '1 month')
SELECT * FROM jsonb_each('{"a": 1, "b": [2]}') WITH ORDINALITY
SELECT id FROM large WHERE jsonb_typeof(j) = 'array' AND EXISTS (SELECT FROM jsonb_array_elements(j) e WHERE e = '1')
SELECT id, v.* FROM t3, LATERAL (VALUES ('a', a), ('b', b)) v(name, value)
SELECT a, (SELECT count(*) FROM t2 WHERE t2.a < t1.a) FROM t1 GROUP BY a
SELECT id, (SELECT n + count(*) FROM (SELECT a FROM t2) x WHERE x.a < t1.a) FROM t1
SELECT id, (SELECT count(*) FROM t2 WHERE EXISTS (SELECT FROM t3 WHERE t3.a = t1.a AND t3.b < t2.b)) FROM t1
SELECT id, (WITH w AS (SELECT t1.a + b AS x FROM t2) SELECT max(x) FROM w) FROM t1
SELECT count(*) FROM t1 FULL JOIN t2 USING (a) FULL JOIN t3 USING (a) WHERE a IS NULL
SELECT jsonb_agg(DISTINCT a), jsonb_agg(a) FILTER (WHERE false), jsonb_build_object(), jsonb_build_array() FROM t1
WITH w AS (SELECT a, count(*) AS n, max(b) AS m FROM t1 GROUP BY a) SELECT x.a, y.m FROM w x JOIN w y ON x.n = y.n AND x.a <= y.a
WITH w AS (SELECT a, a AS c, count(*) AS n FROM large GROUP BY a) SELECT c FROM w WHERE n = (SELECT max(n) FROM w) AND EXISTS (SELECT FROM w v WHERE v.a >= w.c)
WITH w AS MATERIALIZED (SELECT a FROM t1), v AS (SELECT DISTINCT x.a FROM w x, w y WHERE x.a < y.a) SELECT count(*) FROM v UNION ALL SELECT a FROM v UNION ALL SELECT count(*) FROM w
WITH w AS (SELECT id, rank() OVER (ORDER BY a) AS r FROM t1) SELECT x.id, y.id FROM w x FULL JOIN w y ON x.r = y.r + 1
SELECT id, (WITH w AS (SELECT count(*) AS n FROM t2 WHERE t2.a = t1.a) SELECT x.n + y.n FROM w x, w y) FROM t1
SELECT id, (WITH w AS (SELECT DISTINCT a FROM t2) SELECT count(*) FROM w x, w y WHERE x.a < t1.a AND y.a > t1.b) FROM t1
WITH w AS (SELECT sum(a) AS s FROM empty) SELECT * FROM w, w v, (WITH w AS (SELECT 1 AS one) SELECT * FROM w) shadow
WITH w AS (SELECT id, (SELECT count(*) FROM t2 WHERE t2.a = t1.a) AS unread FROM t1) SELECT id FROM w WHERE id = (SELECT max(id) FROM w)
SELECT id, part FROM t1, regexp_split_to_table(s, '\s+|,') part
SELECT id, regexp_split_to_table(u, '') FROM t1
SELECT id, p.* FROM t1, regexp_split_to_table(s, 'A*', 'i') WITH ORDINALITY p
SELECT string_agg(p, '<') FROM regexp_split_to_table('z,,y,x,', ',') p
SELECT to_jsonb(t) FROM (SELECT id, n, s, p, d, ts, j FROM t1) t
SELECT to_jsonb(x), jsonb_build_object('y', y.*) FROM (SELECT a FROM t1) x FULL JOIN (SELECT b, s FROM t2) y ON a = b
SELECT a, jsonb_agg(x ORDER BY x.id) FROM (SELECT id, a, s FROM t1) x GROUP BY a
SELECT id, (SELECT jsonb_agg(y) FROM (SELECT id FROM t2 WHERE t2.a = t1.a ORDER BY id DESC) y) FROM t1
SELECT row_to_json(t)::jsonb FROM (VALUES (1, 'a')) t(n, s)
SELECT id, round(regr_slope(a, b) OVER (ORDER BY id)::numeric, 6) FROM t1
SELECT sum((SELECT max(id / t1.a) FROM t2)) FILTER (WHERE a <> 0) FROM t1
SELECT id, CASE WHEN id < 0 THEN (SELECT id FROM t2) + (SELECT 1 / count(*) FROM empty) END FROM t1
SELECT to_char(interval '-12 hours', 'HH12:MI'), to_char(interval '-24 hours -5 minutes', 'HH12 HH24')
SELECT id, v FROM t1 o, LATERAL (SELECT CASE WHEN o.a <> 0 THEN (SELECT max(i.id / o.a) FROM t2 i) END v) t
SELECT id FROM t1 o WHERE EXISTS (SELECT 1 FROM t1 e WHERE e.id = o.id AND (o.a = 0 OR EXISTS (SELECT 1 FROM t2 i WHERE i.id / o.a > 0)))
