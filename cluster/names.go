package cluster

import (
	"fmt"
	"strings"

	"postraft/cluster/clustererr"
	"postraft/cluster/trust"
)

// A server id is NAME/RANDOM. Operators use the names, which are unique unless the stored configuration repeats one
// from nodes with the same name. Commands therefore accept a server id wherever they accept a name.

func nameOf(id string) string {
	return trust.NameOf(id)
}

func groupByName(ids []string) map[string][]string {
	byName := map[string][]string{}
	for _, id := range ids {
		byName[nameOf(id)] = append(byName[nameOf(id)], id)
	}
	return byName
}

// findServer returns the id of the server with this name or id.
func (r *raftNode) findServer(nameOrID string) (string, error) {
	if r.isServer(nameOrID) {
		return nameOrID, nil
	}
	ids := groupByName(r.serverIDs())[nameOrID]
	switch len(ids) {
	case 0:
		return "", fmt.Errorf("%s: %w", nameOrID, clustererr.ErrNoMember)
	case 1:
		return ids[0], nil
	}
	return "", fmt.Errorf("%w: %d members are named %s; give one of their IDs instead: %s", clustererr.ErrRefused, len(ids), nameOrID,
		strings.Join(ids, ", "))
}

// uniqueName returns the name of a server, or its id if another server has the same name.
func (r *raftNode) uniqueName(id string) string {
	if len(groupByName(r.serverIDs())[nameOf(id)]) > 1 {
		return id
	}
	return nameOf(id)
}
