package cluster

// This file has the two forms in which nodes exchange a member's fault. Every node sends a fault as one sentence, such as "mx2 is not
// receiving gossip: its port 7951 is unreachable at 192.0.2.2; check the firewall". It also sends the parts of that sentence, so that
// no receiver has to split it.

import (
	"errors"
	"fmt"

	"postraft/cluster/internal/disk"
	"postraft/cluster/internal/membership"
	"postraft/cluster/nodestatus"
)

// withEffect returns a fault with its effect, such as "mx2 cannot join", before its text.
func withEffect(f nodestatus.Fault, format string, args ...any) nodestatus.Fault {
	return nodestatus.Fault{Text: fmt.Sprintf(format, args...) + ": " + f.Text, Advice: f.Advice}
}

// faultFromError returns the fault that a non-nil error describes, with the advice of the error if it has any.
func faultFromError(err error) nodestatus.Fault {
	if full, ok := errors.AsType[disk.FullError](err); ok {
		return nodestatus.Fault{Text: full.Text(), Advice: full.Advice()}
	}
	if refusal, ok := errors.AsType[membership.Refusal](err); ok {
		return nodestatus.Fault{Text: refusal.Text(), Advice: refusal.Advice}
	}
	return nodestatus.Fault{Text: err.Error()}
}

// setFault adds the fault of a server to a report, in both forms.
func (r *report) setFault(id string, fault nodestatus.Fault) {
	if r.Faults == nil {
		r.Faults = map[string]string{}
	}
	if r.FaultParts == nil {
		r.FaultParts = map[string]nodestatus.Fault{}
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
func (s *peerStatus) setLeaderFault(fault nodestatus.Fault) {
	s.LeaderFaultParts = fault
	s.LeaderFault = fault.String()
}
