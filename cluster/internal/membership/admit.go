package membership

import (
	"fmt"
	"slices"
	"strings"

	"postraft/cluster/peer"
	"postraft/cluster/trust"
)

// An Applicant is a member that is not a server yet.
type Applicant struct {
	ID               string
	Address          string
	HasConfiguration bool // it has a raft configuration, so it is or was a server of some cluster
}

// Admit returns the next step towards making an applicant a nonvoter, or peer.ErrRefused with the reason why it cannot become one.
// isRunning reports whether the process of a server runs.
//
// If a dead server has the same name, it is removed first: its host has lost its disk or was installed again. A dead voter is not
// part of the quorum that commits its removal, and fewer voters never need a larger quorum.
func (v *View) Admit(a Applicant, isRunning func(id string) bool) (Change, error) {
	var sameName []string
	for _, s := range v.Servers {
		if trust.NameOf(string(s.ID)) == trust.NameOf(a.ID) {
			sameName = append(sameName, string(s.ID))
		}
	}
	if len(sameName) > 1 || slices.ContainsFunc(sameName, isRunning) {
		return Change{}, Refusal{
			Cause:  "its name is in use by " + strings.Join(sameName, ", "),
			Advice: "set another name for it in postraft.cf or with --name",
		}
	}
	if a.HasConfiguration {
		return Change{}, Refusal{
			Cause:  "its data directory belongs to another cluster, or to a member that left or was removed",
			Advice: `"postraft status" on that node says what it has, and how to continue`,
		}
	}
	if len(sameName) == 1 {
		return Change{Kind: Remove, ID: sameName[0], Reason: "a new node has its name: " + a.ID}, nil
	}
	holder, taken := v.serverAt(a.Address)
	if !taken {
		return Change{Kind: AddNonvoter, ID: a.ID, Address: a.Address, Reason: "it has joined"}, nil
	}
	if v.Alive[string(holder.ID)].Address == a.Address && isRunning(string(holder.ID)) {
		return Change{}, Refusal{
			Cause:  fmt.Sprintf("the running agent %s already has the address %s", holder.ID, a.Address),
			Advice: "correct the advertise setting on one of them",
		}
	}
	return vacateAddress(holder, a.ID), nil
}

// A Refusal says why a node is not admitted. It is a peer.ErrRefused.
type Refusal struct {
	Cause  string
	Advice string // what an operator should do; may be empty
}

// Error returns the text and the advice.
func (r Refusal) Error() string {
	if r.Advice == "" {
		return r.Text()
	}
	return r.Text() + "; " + r.Advice
}

// Text returns the refusal without its advice.
func (r Refusal) Text() string {
	return peer.ErrRefused.Error() + ": " + r.Cause
}

// Unwrap returns peer.ErrRefused.
func (r Refusal) Unwrap() error {
	return peer.ErrRefused
}
