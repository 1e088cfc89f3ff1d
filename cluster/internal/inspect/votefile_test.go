package inspect

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	boltdb "github.com/hashicorp/raft-boltdb/v2"

	"postraft/dict/base/testkit"
)

// storeVote opens a file with the real library, and stores a vote as Raft does. It returns the new content of the file.
func storeVote(t *testing.T, path string, term uint64, candidate string) []byte {
	t.Helper()
	db, err := boltdb.New(boltdb.Options{Path: path, NoSync: true})
	if err != nil {
		t.Fatal(err)
	}
	err = errors.Join(
		db.SetUint64([]byte("CurrentTerm"), term),
		db.Set([]byte("LastVoteCand"), []byte(candidate)),
		db.SetUint64([]byte("LastVoteTerm"), term),
		db.Close(),
	)
	if err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

// TestVerifyVoteFile_Intact ensures that the files of the library are accepted, up to the longest possible address of a candidate.
func TestVerifyVoteFile_Intact(t *testing.T) {
	path := filepath.Join(testkit.MemoryDir(t), "stable.db")
	for term := uint64(1); term <= 50; term++ {
		got, err := verifyVoteFile(storeVote(t, path, term, strings.Repeat("x", 10*int(term))))
		if got != term || err != nil {
			t.Fatalf("got term %d and %v, want %d", got, err, term)
		}
	}
}

// TestVerifyVoteFile_Damaged ensures that the library can still use every file that is accepted after a flipped bit or a truncation,
// and that the term in such a file is never too low.
func TestVerifyVoteFile_Damaged(t *testing.T) {
	const term = 7
	path := filepath.Join(testkit.MemoryDir(t), "stable.db")
	intact := storeVote(t, path, term, "mx1")

	check := func(damaged []byte) {
		got, err := verifyVoteFile(damaged)
		if err != nil {
			return
		}
		if got < term {
			t.Fatalf("the term has fallen to %d", got)
		}
		if err := os.WriteFile(path, damaged, 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := verifyVoteFile(storeVote(t, path, term+1, "mx2")); got != term+1 || err != nil {
			t.Fatalf("after the next vote: term %d, %v", got, err)
		}
	}

	const usedPerPage = 256 // bytes; the rest of each page is zero
	for page := 0; page < len(intact); page += os.Getpagesize() {
		check(intact[:page])
		check(intact[:page+usedPerPage])
		for offset := range usedPerPage {
			damaged := bytes.Clone(intact)
			damaged[page+offset] ^= 1 << (offset % 7)
			check(damaged)
		}
	}
}
