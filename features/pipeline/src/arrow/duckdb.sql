-- duckdb.arrow is the result of this query in DuckDB 1.5.1, as an Arrow stream.
SELECT
  19.99::DECIMAL(9, 2) AS price,
  -12345678901234567890123::HUGEINT AS total,
  18446744073709551615::UBIGINT AS id,
  DATE '1969-12-31' AS day,
  TIME '00:00:01.5' AS time,
  TIMESTAMPTZ '2024-02-29 12:00:00+01' AS paid,
  TIMESTAMP_NS '2024-02-29 12:00:00.000000001' AS seen,
  INTERVAL '14 months 3 days' AS term,
  'high'::ENUM('low', 'high') AS level,
  '\x00\xFF'::BLOB AS bytes,
  [0.5, -1]::FLOAT[2] AS vector,
  ['Zoë', NULL] AS names,
  [{'item': 'tea', 'price': 0.05}] AS lines,
  MAP {7: true} AS flags
UNION ALL BY NAME
SELECT NULL AS price;
