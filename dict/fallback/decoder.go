package fallback

// A fallback copy stores the answers of an SQL or LDAP table in a compressed form, with a rule in JSON that says how to read them. This
// file lets successive lookups share the parsed rule and their buffers. It caches no answer.

import "postraft/dict/fallback/copytable"

// maxIdleDecoders is how many concurrent lookups in one copy can do without parsing its rule.
const maxIdleDecoders = 4

// WithCache returns a Copy that gives the same answers, and is faster if it is used for many lookups. It is safe for concurrent use.
//
// Each call creates another cache, and the operator == treats copies with different caches as different.
func (c Copy) WithCache() Copy {
	c.idleDecodersCh = make(chan *decoder, maxIdleDecoders)
	return c
}

// A decoder reads the raft table of a copy for one caller at a time.
type decoder struct {
	content *copytable.Copy // has the parsed rule and the buffers, and reads its entries with the method get

	// These say where the entries are for the current caller.
	tables    RaftTables
	raftTable string

	// readErr is set if the current caller could not read some entry. The content has taken that entry for an absent one, so its results
	// must not be used.
	readErr error
}

func newDecoder() *decoder {
	d := &decoder{}
	d.content = copytable.New(d.get)
	return d
}

// acquireDecoder returns a decoder for the copy in one version of the raft tables. It never blocks. The caller must release the decoder.
func (c Copy) acquireDecoder(tables RaftTables) *decoder {
	d := c.idleOrNewDecoder()
	d.tables = tables
	d.raftTable = c.RaftTable
	d.readErr = nil
	return d
}

func (c Copy) idleOrNewDecoder() *decoder {
	select {
	case d := <-c.idleDecodersCh:
		return d
	default: // The cache is empty, or there is none.
		return newDecoder()
	}
}

// releaseDecoder keeps a decoder for another lookup, if the copy has a cache with room for it.
func (c Copy) releaseDecoder(d *decoder) {
	d.tables = nil // An idle decoder must not keep an old version of all tables in memory.
	select {
	case c.idleDecodersCh <- d:
	default:
	}
}

func (d *decoder) hasQueryDigest(digest string) bool {
	return d.content.HasQueryDigest(digest)
}

func (d *decoder) lookup(key []byte) (copytable.Answer, error) {
	answer := d.content.Lookup(string(key))
	return answer, d.readErr
}

func (d *decoder) header() (copytable.Header, error) {
	header := d.content.Header()
	return header, d.readErr
}

func (d *decoder) get(key []byte) []byte {
	value, _, err := d.tables.Lookup(d.raftTable, key)
	if err != nil {
		d.readErr = err
	}
	return value
}
