package cluster

import (
	"encoding/json"
	"reflect"
	"testing"

	"postraft/cluster/internal/disk"
	"postraft/cluster/nodestatus"
)

const (
	blockedSentence = "writes on n2 fail, because it cannot reach the leader n1: its port 7950 is unreachable at 192.0.2.1; check the firewall"
	fullSentence    = "disk is full on n2: no space left in /data: free some space; no restart is needed"
)

// A sentenceStatus has the faults in the status of a node, as sentences.
type sentenceStatus struct {
	Disk        string            `json:"disk"`
	LeaderFault string            `json:"leader_fault"`
	Faults      map[string]string `json:"faults"`
}

func statusInSentences() sentenceStatus {
	return sentenceStatus{Disk: fullSentence, LeaderFault: blockedSentence, Faults: map[string]string{"n2/1": blockedSentence}}
}

// transmit returns a status as a node reads it that has the type T for it.
func transmit[T any](t *testing.T, sent any) T {
	t.Helper()
	encoded, err := json.Marshal(sent)
	if err != nil {
		t.Fatal(err)
	}
	var received T
	if err := json.Unmarshal(encoded, &received); err != nil {
		t.Fatal(err)
	}
	return received
}

// TestFault_ToOtherNodes ensures that another node gets each fault both as a sentence and in parts.
func TestFault_ToOtherNodes(t *testing.T) {
	blocked := describeLeaderFault("n2/1", "n1/1", describeBlockedPort("192.0.2.1:7950"))
	var sent peerStatus
	sent.setFault("n2/1", blocked)
	sent.setLeaderFault(blocked)
	sent.setDiskError(disk.FullError{Facts: "disk is full on n2: no space left in /data"})

	if got, want := transmit[sentenceStatus](t, sent), statusInSentences(); !reflect.DeepEqual(got, want) {
		t.Errorf("the sentences are %q, want %q", got, want)
	}
	received := transmit[peerStatus](t, sent)
	status := nodestatus.Status{Faults: received.Faults, FaultParts: received.FaultParts}
	if got := status.FaultOf("n2/1"); got != blocked || got.Advice != "check the firewall" {
		t.Errorf("a node gets %#v", got)
	}
	if received.LeaderFaultParts != blocked || received.DiskParts.Advice != "no restart is needed" {
		t.Errorf("the leader gets %#v and %#v", received.LeaderFaultParts, received.DiskParts)
	}
}
