// Package proxystats has the statistics of a proxy.Server. They are apart from package proxy, so that a program can read them without
// linking the server.
package proxystats

import "time"

// Counts are the statistics of a server since its start, for metrics.
type Counts struct {
	Services []ServiceCounts // sorted by name
	Lookup   Latency
	Write    Latency  // of updates and deletes
	Denials  []Denial // of the tables that have not been served since, oldest first; their number is limited
	Caches   CacheCounts
}

// ServiceCounts are the sums over all services of one name.
type ServiceCounts struct {
	Name        string
	Open        int           // current connections
	Connections uint64        // since the start
	Malformed   uint64        // requests that could not be parsed or had no valid table name
	Passed      uint64        // requests that the stock proxymap(8) answered
	NotPassed   uint64        // requests that the stock proxymap(8) should have answered and did not
	Tables      []TableCounts // sorted by name
}

// TableCounts are the statistics of one raft table. Those with an empty Name are for all other tables: raft tables that
// neither exist nor are approved, and tables of other types, of which only denied requests are counted.
type TableCounts struct {
	Name                                 string
	Lookups, Updates, Deletes, Sequences Results
	Denied                               uint64
	Asked                                time.Time // time of the last request that was not denied; zero if there was none
}

// Results are numbers of requests by reply status.
type Results struct{ OK, NoKey, Retry, Config uint64 }

// Latency is a histogram of the time from the arrival of a request to its reply. Buckets maps an upper bound in seconds
// to the number of requests that took at most so long.
type Latency struct {
	Buckets map[float64]uint64
	Count   uint64
	Sum     time.Duration
}

// A Denial says that a service has refused to open a table, which ends the Postfix process that needs it.
type Denial struct {
	Service  string // as in proxy.Service.Name
	Instance string // as in proxy.Service.Instance
	Table    string // without "proxy:"
	Reason   string // names the table and the remedy, as the log does

	First, Last time.Time
}

// CacheCounts describe a proxy.CacheBuffer.
type CacheCounts struct {
	Buffered uint64 // writes that it has accepted
	Dropped  uint64 // writes that it has discarded because it was full, not counting rejections
	Waiting  int    // writes that are still to be committed
	Bytes    int    // its estimated memory
}
