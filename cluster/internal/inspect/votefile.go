package inspect

// This file verifies stable.db, the bbolt database in which Raft stores its current term and its last vote.
//
// bbolt maps a database into memory and trusts the offsets in it, so a truncated or corrupt file ends the process with SIGBUS or a
// panic, sometimes only at the next write. verifyVoteFile checks it with ordinary reads before bbolt sees it. That is simple
// because the database is tiny, and always has the same shape:
//
//	pages 0, 1     meta pages; the one with the higher transaction ID locates the next two
//	root page      a leaf with the buckets "conf" and "logs", each of which is a leaf embedded in its value
//	freelist page  the numbers of all remaining pages
//
// The bucket "conf" has at most three keys, and "logs" is empty. bbolt has no checksum for values, so the caller should also compare
// the term with that of the log.

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// These names are defined by hashicorp/raft and raft-boltdb.
const (
	confBucket = "conf"
	logsBucket = "logs"

	currentTermKey   = "CurrentTerm"
	voteTermKey      = "LastVoteTerm"
	voteCandidateKey = "LastVoteCand"
)

// termSize is the size of an encoded term, in bytes.
const termSize = 8

// verifyVoteFile checks the content of the file, and returns the current term, which is 0 if none is stored. Any error means that the
// file is damaged.
func verifyVoteFile(file []byte) (currentTerm uint64, err error) {
	buckets, err := readBuckets(file)
	if err != nil {
		return 0, err
	}
	conf, hasConf := buckets[confBucket]
	logs, hasLogs := buckets[logsBucket]
	if !hasConf || !hasLogs || len(logs) > 0 {
		return 0, errors.New("it does not contain the expected buckets")
	}

	var voteTerm uint64
	for key, value := range conf {
		switch {
		case key == currentTermKey && len(value) == termSize:
			currentTerm = binary.BigEndian.Uint64(value)
		case key == voteTermKey && len(value) == termSize:
			voteTerm = binary.BigEndian.Uint64(value)
		case key == voteCandidateKey:
			// Any address is valid here.
		default:
			return 0, errors.New("it contains an unknown key or a malformed term")
		}
	}
	if voteTerm > currentTerm {
		return 0, fmt.Errorf("it records a vote in term %d, but the current term is %d", voteTerm, currentTerm)
	}
	return currentTerm, nil
}
