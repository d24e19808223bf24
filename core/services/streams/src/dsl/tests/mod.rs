//! Tests of the operators, on the test driver.
