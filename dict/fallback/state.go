package fallback

// Beside its answers, the raft table of a fallback copy stores facts about the copy itself, such as whether it is complete. This file
// reads them for the status and for self-tests. Each method returns the zero value if the copy was filled with a different query.

import (
	"strings"
	"time"

	"postraft/dict/fallback/copytable"
)

// A State says how far a copy can replace its database server.
type State struct {
	IsFinished bool   // the copy has been filled once
	Incomplete string // why the copy can answer only the keys that were looked up to fill it; empty if it can answer all keys

	// IsRefilling is set if a finished copy lacks some answers until they have been looked up again, as after an upgrade of Postfix.
	IsRefilling bool
}

// State returns the state of the copy. It is the zero value if the copy cannot be read.
func (c Copy) State(raftTables RaftTables) State {
	decoder := c.acquireDecoder(raftTables)
	defer c.releaseDecoder(decoder)
	header, err := decoder.header()
	if err != nil || header.QueryDigest == "" || header.QueryDigest != c.QueryDigest {
		return State{}
	}
	return State{
		IsFinished:  header.Incomplete != copytable.Unfinished,
		Incomplete:  header.Incomplete,
		IsRefilling: header.Rule != nil && header.Rule.IsRefilling,
	}
}

// SampleNames returns some addresses and domains for testing the copy. They come from the rows of the database, and not from the answers
// under test.
func (c Copy) SampleNames(raftTables RaftTables) []string {
	return strings.Fields(c.report(raftTables).Sample)
}

// MaxAge returns how old an answer can be while the reader is running. It is zero if the answers depend only on rows, because the reader
// notices each change of those. It is positive for a query that depends on something else, such as the time.
func (c Copy) MaxAge(raftTables RaftTables) time.Duration {
	return c.report(raftTables).MaxAge
}

func (c Copy) report(raftTables RaftTables) copytable.Report {
	decoder := c.acquireDecoder(raftTables)
	defer c.releaseDecoder(decoder)
	if !decoder.hasQueryDigest(c.QueryDigest) {
		return copytable.Report{}
	}
	return decoder.content.Report()
}
