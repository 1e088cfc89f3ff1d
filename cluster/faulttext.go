package cluster

// This file has the Fault of a member, and its two forms between nodes. Every node sends a fault as one sentence, such as "mx2 is not
// receiving gossip: its port 7951 is unreachable at 192.0.2.2; check the firewall". It also sends the parts of that sentence, so that
// no receiver has to split it.

import (
	"errors"
	"fmt"

	"postraft/cluster/internal/disk"
	"postraft/cluster/internal/membership"
)

// A Fault is something that is wrong with a member. The zero value means that nothing is.
type Fault struct {
	Text   string `json:"text"`             // the facts
	Advice string `json:"advice,omitempty"` // what an operator should do; may be empty
}

// String returns the text with its advice.
func (f Fault) String() string {
	if f.Advice == "" {
		return f.Text
	}
	return f.Text + "; " + f.Advice
}

// causing returns the fault with its effect, such as "mx2 cannot join", before its text.
func (f Fault) causing(format string, args ...any) Fault {
	return Fault{Text: fmt.Sprintf(format, args...) + ": " + f.Text, Advice: f.Advice}
}

// faultFromError returns the fault that a non-nil error describes, with the advice of the error if it has any.
func faultFromError(err error) Fault {
	if full, ok := errors.AsType[disk.FullError](err); ok {
		return Fault{Text: full.Text(), Advice: full.Advice()}
	}
	if refusal, ok := errors.AsType[membership.Refusal](err); ok {
		return Fault{Text: refusal.Text(), Advice: refusal.Advice}
	}
	return Fault{Text: err.Error()}
}

// FaultOf returns the parts of the sentence that Status.Faults has for a server.
func (s Status) FaultOf(id string) Fault {
	parts, hasParts := s.faultParts[id]
	if !hasParts {
		return Fault{Text: s.Faults[id]} // Another package has made this Status, and could set only the sentence.
	}
	return parts
}

// setFault adds the fault of a server to a report, in both forms.
func (r *report) setFault(id string, fault Fault) {
	if r.Faults == nil {
		r.Faults = map[string]string{}
	}
	if r.FaultParts == nil {
		r.FaultParts = map[string]Fault{}
	}
	r.Faults[id] = fault.String()
	r.FaultParts[id] = fault
}

// setDiskError adds to the status of a node why it cannot write, in both forms.
func (s *peerStatus) setDiskError(err error) {
	s.DiskParts = faultFromError(err)
	s.Disk = s.DiskParts.String()
}

// setLeaderFault adds to the status of a node why it gets no answers from the leader, in both forms.
func (s *peerStatus) setLeaderFault(fault Fault) {
	s.LeaderFaultParts = fault
	s.LeaderFault = fault.String()
}
