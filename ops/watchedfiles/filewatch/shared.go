package filewatch

// Two relays may each watch a file for the same table, for example because a job deploys that file to both. A watcher imports its file
// only when the file changes. So if a deployment misses one relay, no import fails, although that relay's file now lacks the new
// recipients. This file measures how long the file has differed from the table, so that the status can report it.

import (
	"bytes"
	"iter"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// A comparison compares the last version of the file with the table. The zero value knows no version of the file.
type comparison struct {
	fileDigest   string    // see comparableDigest
	tableVersion uint64    // of the table that was compared with that digest; 0 if none was
	differsSince time.Time // zero unless the two differ
}

// setFile records the version of the file that was just read. New content restarts the comparison, because it is about to be imported.
func (c *comparison) setFile(v *version) {
	digest := comparableDigest(v.options.Type, v.options.Digest, v.file.All())
	if digest != c.fileDigest {
		*c = comparison{fileDigest: digest}
	}
}

// update compares the file with the present version of the table. table is nil unless another node watches a file for it too.
func (c *comparison) update(table *fsm.Table) {
	// A table whose entries expire or are evicted is expected to differ from its file.
	if table == nil || table.Settings.IsCache() || c.fileDigest == "" {
		*c = comparison{fileDigest: c.fileDigest}
		return
	}
	if table.Version == c.tableVersion {
		return
	}
	c.tableVersion = table.Version

	entries := table.Permanent()
	tableDigest := comparableDigest(table.Type, entries.Digest().String(), entries.All())
	if tableDigest == c.fileDigest {
		c.differsSince = time.Time{}
	} else if c.differsSince.IsZero() {
		c.differsSince = time.Now()
	}
}

// comparableDigest returns a digest of the entries that affect lookups. For a table with fixed keys, that is the given digest of all
// entries. The entries of a pattern table include its comments, which often contain a host name or a date, and are left out here.
func comparableDigest(tableType, digestOfAll string, entries iter.Seq2[[]byte, []byte]) string {
	if !dict.IsPattern(tableType) {
		return digestOfAll
	}
	var rules bytes.Buffer
	for _, line := range entries {
		text := bytes.TrimLeft(line, dict.Blanks)
		if len(text) > 0 && text[0] != '#' {
			rules.Write(line)
			rules.WriteByte('\n')
		}
	}
	var digest packed.Digest
	digest.AddHash(rules.Bytes())
	return digest.String()
}
