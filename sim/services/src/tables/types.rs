//! The kinds of column, with values in each server's formats and as Debezium's documentation maps them to JSON.

use klamm_sim_postgres::schema::{Sample, Type};

macro_rules! types {
    ($($name:literal $code:literal $details:literal: $($text:literal $json:literal $($binary:literal)?),+;)*) => {
        &[$(Type {
            name: $name,
            code: $code,
            details: $details,
            samples: &[$(Sample { text: $text, json: $json, binary: concat!($($binary)?) }),+],
        }),*]
    };
}

pub(super) const POSTGRES: &[Type] = types! {
    "bool" 16 "-1 b 0 -1 NULL": "t" "true", "f" "false";
    "int2" 21 "-1 b 0 -1 NULL": "-32768" "-32768", "32767" "32767";
    "int8" 20 "-1 b 0 -1 NULL": "-9223372036854775808" "-9223372036854775808", "9223372036854775807" "9223372036854775807";
    "float4" 700 "-1 b 0 -1 NULL": "1.5" "1.5", "-0.25" "-0.25";
    "float8" 701 "-1 b 0 -1 NULL": "0.1" "0.1", "-1e+100" "-1e+100";
    "numeric" 1700 "655366 b 0 -1 NULL": "-0.01" r#""/w==""#, "99999999.99" r#""AlQL4/8=""#;
    "numeric" 1700 "-1 b 0 -1 NULL": "1.25" r#"{"scale":2,"value":"fQ=="}"#;
    "text" 25 "-1 b 0 -1 NULL": "" r#""""#, "NULL" r#""NULL""#, r#"é "😀""# r#""é \"😀\"""#;
    "bpchar" 1042 "7 b 0 -1 NULL": "a  " r#""a  ""#;
    "bytea" 17 "-1 b 0 -1 NULL": r"\x" r#""""#, r"\x00ff" r#""AP8=""#;
    "date" 1082 "-1 b 0 -1 NULL": "1969-12-31" "-1", "9999-12-31" "2932896";
    "time" 1083 "-1 b 0 -1 NULL": "23:59:59.999999" "86399999999";
    "timestamp" 1114 "-1 b 0 -1 NULL": "1969-12-31 23:59:59.999999" "-1";
    "timestamp" 1114 "3 b 0 -1 NULL": "2024-02-29 12:00:00.5" "1709208000500";
    "timestamptz" 1184 "-1 b 0 -1 NULL": "2024-02-29 12:00:00.123456+00" r#""2024-02-29T12:00:00.123456Z""#;
    "interval" 1186 "-1 b 0 -1 NULL": "1 day 00:00:01" "86401000000";
    "uuid" 2950 "-1 b 0 -1 NULL": "00000000-0000-0000-0000-0000000000ff" r#""00000000-0000-0000-0000-0000000000ff""#;
    "jsonb" 3802 "-1 b 0 -1 NULL": "null" r#""null""#, r#"{"a": [1]}"# r#""{\"a\": [1]}""#;
    "inet" 869 "-1 b 0 -1 NULL": "::1" r#""::1""#;
    "bit" 1560 "1 b 0 -1 NULL": "1" "true", "0" "false";
    "int4range" 3904 "-1 r 0 -1 NULL": "[1,5)" r#""[1,5)""#, "empty" r#""empty""#;
    "_int4" 1007 "-1 a 23 -1 NULL": "{}" "[]", "{1,NULL}" "[1,null]";
    "size" 20000 "-1 e 0 -1 small,large": "small" r#""small""#, "large" r#""large""#;
    "quantity" 20001 "-1 d 23 -1 NULL": "0" "0", "7" "7";
};

pub(super) const MYSQL: &[Type] = types! {
    "TINYINT" 1 "": "-128" "-128" "80", "127" "127" "7f";
    "SMALLINT UNSIGNED" 2 "": "0" "0" "0000", "65535" "65535" "ffff";
    "MEDIUMINT" 9 "": "-8388608" "-8388608" "000080", "8388607" "8388607" "ffff7f";
    "INT UNSIGNED" 3 "": "4294967295" "4294967295" "ffffffff";
    "BIGINT" 8 "": "-9223372036854775808" "-9223372036854775808" "0000000000000080";
    "FLOAT" 4 "04": "1.5" "1.5" "0000c03f";
    "DOUBLE" 5 "08": "0.1" "0.1" "9a9999999999b93f";
    "DECIMAL(4,2)" 246 "0402": "-0.01" r#""/w==""# "7ffe", "99.99" r#""Jw8=""# "e363";
    "BIT(1)" 16 "0100": "\x01" "true" "01", "\x00" "false" "00";
    "BIT(9)" 16 "0101": "\x01\x05" r#""BQE=""# "0105";
    "YEAR" 13 "": "2155" "2155" "ff";
    "DATE" 10 "": "1969-12-31" "-1" "9f630f", "0000-00-00" "null" "000000";
    "TIME(2)" 19 "02": "-00:00:01.10" "-1100000" "7ffffef6";
    "DATETIME" 18 "00": "9999-12-31 23:59:59" "253402300799000" "fef3ff7efb";
    "DATETIME(6)" 18 "06": "1969-12-31 23:59:59.999999" "-1" "99027f7efb0f423f";
    "TIMESTAMP(1)" 17 "01": "1970-01-01 00:00:01.5" r#""1970-01-01T00:00:01.5Z""# "0000000132";
    "CHAR(3)" 254 "fe0c": "" r#""""# "00", "a" r#""a""# "0161";
    "VARCHAR(100)" 15 "9001": "NULL" r#""NULL""# "04004e554c4c", "é😀" r#""é😀""# "0600c3a9f09f9880";
    "TEXT CHARSET latin1" 252 "02": "€é" r#""€é""# "020080e9";
    "BINARY(2)" 254 "fe02": "a\x00" r#""YQA=""# "0161";
    "BLOB" 252 "02": "" r#""""# "0000", "\x00a" r#""AGE=""# "02000061";
    "ENUM('small','large')" 254 "f701": "small" r#""small""# "01", "large" r#""large""# "02";
    "SET('a','b','c')" 254 "f801": "" r#""""# "00", "a,c" r#""a,c""# "05";
    "JSON" 245 "04": "true" r#""true""# "020000000401", "[1]" r#""[1]""# "080000000201000700050100";
};
