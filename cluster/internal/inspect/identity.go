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

	"postraft/cluster/internal/votefile"
	"postraft/cluster/store"
	"postraft/cluster/trust"
)

// bootstrapTerm is the term that Raft stores when it forms a cluster. Elections begin with the next one.
const bootstrapTerm = 1

// voteFindings describes the file with the term and the vote.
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

	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return damaged("it is missing"), nil
	}
	if err != nil {
		return voteFindings{}, err
	}
	term, err := votefile.Verify(content)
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

// obsoleteWithoutState returns the files that a node without any entries must create again. An invalid vote file is no reason to stop
// such a node, because a full disk or a crash during the first start leaves one. The ID is deleted first, in case it has voted.
func (v voteFindings) obsoleteWithoutState(dir store.Dir) []ObsoleteFile {
	if v.damage == nil {
		return nil
	}
	return []ObsoleteFile{{Path: dir.Path(store.IDFile)}, {Path: dir.Path(store.VoteFile)}}
}

// readServerID returns the node's ID, which has the form NAME/RANDOM. If the ID is well-formed but contradicts the servers of the Raft
// configuration, it is returned together with an error, because either of the two may be damaged.
func readServerID(dir store.Dir, servers []raft.Server) (string, error) {
	// If a recovery was interrupted after it had replaced the configuration, the ID file is out of date.
	recovered, err := dir.Read(store.RecoveredID)
	if err != nil {
		return "", err
	}
	if isListed(servers, recovered) {
		return recovered, nil
	}

	id, err := dir.ReadValidID()
	if errors.Is(err, store.ErrDamaged) && len(servers) > 0 {
		return "", fmt.Errorf("%w (to repair only that file, write this node's ID into it; the members are %s)", err, joinIDs(servers))
	}
	if err != nil {
		return "", err
	}

	// A node that is still catching up may have an old configuration, with its predecessor of the same name.
	if isListed(servers, id) || !dir.Has(store.ReadyMark) {
		return id, nil
	}
	// A removed node is not listed either. But then no other server has its name, or the random part of its ID.
	name, random, _ := strings.Cut(id, "/")
	for _, server := range servers {
		if trust.NameOf(string(server.ID)) == name || strings.HasSuffix(string(server.ID), random) {
			return id, fmt.Errorf("the node ID file %s or the Raft configuration is %w: the file has %s, but the configuration has %q",
				dir.Path(store.IDFile), store.ErrDamaged, id, server.ID)
		}
	}
	return id, nil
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
