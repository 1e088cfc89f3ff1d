package inspect

// This file checks the two files that make a node's vote trustworthy: its server ID, and the record of its term and its last vote. Raft
// is safe only if no server ID ever votes twice in one term.

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"postraft/cluster/internal/diskread"
	"postraft/cluster/store"
	"postraft/cluster/trust"
)

// bootstrapTerm is the term that Raft stores when it forms a cluster. Elections begin with the next one.
const bootstrapTerm = 1

type voteFindings struct {
	term   uint64
	damage error // nil if the file is intact
}

// readVotes checks the file with the term and the vote. logTerm is the term of the node's newest entry.
func readVotes(dir store.Dir, logTerm uint64) (voteFindings, error) {
	path := dir.Path(store.VoteFile)
	damaged := func(reason string) voteFindings {
		return voteFindings{damage: fmt.Errorf("the vote file %s is %w: %s", path, store.ErrDamaged, reason)}
	}

	content, err := diskread.Retry(os.ReadFile, path)
	if errors.Is(err, fs.ErrNotExist) {
		return damaged("it is missing"), nil
	}
	if errors.Is(err, diskread.ErrUnreadable) {
		return voteFindings{damage: err}, nil
	}
	if err != nil {
		return voteFindings{}, err
	}
	term, err := verifyVoteFile(content)
	if err != nil {
		return damaged(err.Error()), nil
	}
	// Raft stores a term before any entry of that term.
	if term < logTerm {
		return damaged(fmt.Sprintf("it has term %d, but the log has an entry of term %d", term, logTerm)), nil
	}
	return voteFindings{term: term}, nil
}

func (v voteFindings) mayHaveVoted() bool {
	return v.term > bootstrapTerm
}

// identityFiles returns the files that a node without any log entries creates again if its vote file is invalid. A full disk or a crash
// during the first start leaves such a file. The ID is listed first, so that a crash cannot leave the old ID beside a new vote file.
func identityFiles(dir store.Dir, votes voteFindings) []ObsoleteFile {
	voteFile := ObsoleteFile{Path: dir.Path(store.VoteFile)}
	if errors.Is(votes.damage, diskread.ErrUnreadable) {
		voteFile.Damage = votes.damage
	}
	return []ObsoleteFile{{Path: dir.Path(store.IDFile)}, voteFile}
}

// idFindings describes the node's server ID, which has the form NAME/RANDOM.
type idFindings struct {
	id     string // empty if it is missing or malformed
	damage error  // nil if the ID is valid, and agrees with the Raft configuration
}

// readServerID reads the node's ID, and compares it with the servers of the Raft configuration.
func readServerID(dir store.Dir, servers []raft.Server) (idFindings, error) {
	// "postraft recover" stores a new ID in this file, then in the configuration, and last in the ID file. It may have been interrupted.
	recovered, err := dir.Read(store.RecoveredID)
	if errors.Is(err, diskread.ErrUnreadable) {
		return idFindings{damage: err}, nil
	}
	if err != nil {
		return idFindings{}, err
	}
	if isListed(servers, recovered) {
		return idFindings{id: recovered}, nil
	}

	id, err := dir.ReadValidID()
	if errors.Is(err, store.ErrDamaged) {
		if len(servers) > 0 {
			err = fmt.Errorf("%w (to repair only that file, write this node's ID into it; the members are %s)", err, joinIDs(servers))
		}
		return idFindings{damage: err}, nil
	}
	if err != nil {
		return idFindings{}, err
	}
	return idFindings{id: id, damage: checkListed(dir, id, servers)}, nil
}

// checkListed detects a wrong character that leaves an ID well-formed. The configuration then has a server with only the same name, or
// only the same random part. It is no error if the node is not listed at all, because it may have been removed.
func checkListed(dir store.Dir, id string, servers []raft.Server) error {
	// A node that has never caught up may have an old configuration, with its predecessor of the same name.
	hasCaughtUp := dir.Has(store.ReadyMark)
	if isListed(servers, id) || !hasCaughtUp {
		return nil
	}
	name, random, _ := strings.Cut(id, "/")
	for _, server := range servers {
		if trust.NameOf(string(server.ID)) == name || strings.HasSuffix(string(server.ID), random) {
			return fmt.Errorf("the node ID file %s or the Raft configuration is %w: the file has %s, but the configuration has %q",
				dir.Path(store.IDFile), store.ErrDamaged, id, server.ID)
		}
	}
	return nil
}

func isListed(servers []raft.Server, id string) bool {
	return slices.ContainsFunc(servers, func(server raft.Server) bool { return string(server.ID) == id })
}

func joinIDs(servers []raft.Server) string {
	var ids []string
	for _, server := range servers {
		ids = append(ids, string(server.ID))
	}
	return strings.Join(ids, ", ")
}
