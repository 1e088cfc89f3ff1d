package cachebuffer

// A Buffer holds the writes to Postfix's caches until the cluster has committed them. For every other key, it reads the replicated tables.
// This file says what the Buffer needs from those tables.

// Tables are this relay's raft tables, which lie behind a Buffer. The methods may be called from any goroutine. They must not wait for the
// network or call the Buffer. A table that is missing or unusable counts as empty.
type Tables interface {
	// Get returns the value of a key. The generation of a table changes whenever an operator drops, imports or restores it.
	Get(table, key string) (value []byte, found bool, generation uint64)

	// Next returns the entry with the smallest key greater than after, or the first entry if after is nil.
	Next(table string, after []byte) (key, value []byte, found bool)

	// CheckRead returns an error while a table must not answer, because it exceeds its max-staleness.
	CheckRead(table string) error

	// CheckWrite returns an error if Postfix may not write to a table.
	CheckWrite(table string) error

	// Freshness returns how often the relay has caught up after being stale, and whether it is stale now. tablesVersion changes whenever
	// the relay applies a change of a table other than a cache.
	Freshness() (catchUps uint64, isStale bool, tablesVersion uint64)
}

// noTables are the Tables of a relay whose agent is down.
type noTables struct{}

func (noTables) Get(string, string) ([]byte, bool, uint64)  { return nil, false, 0 }
func (noTables) Next(string, []byte) ([]byte, []byte, bool) { return nil, nil, false }
func (noTables) CheckRead(string) error                     { return nil }
func (noTables) CheckWrite(string) error                    { return nil }
func (noTables) Freshness() (uint64, bool, uint64)          { return 0, false, 0 }
