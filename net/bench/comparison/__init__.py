"""The parts of net/bench/compare: cases, brokers, clients, measurements, the machine's limits, tables and charts."""
