package cluster_test

import (
	"encoding/binary"
	"io"
	"net"
	"testing"
	"time"

	"postraft/cluster/clustertest"
	"postraft/cluster/trust"
	"postraft/dict/base/testkit"
)

// TestNode_UnreadableCommand ensures that a leader refuses a command of a member that it cannot read, a newer one
// perhaps: in the log it would end all nodes.
func TestNode_UnreadableCommand(t *testing.T) {
	t.Parallel()
	c := clustertest.New(t, 1)
	n := c.Nodes[0]
	newer := identity(t, c.Secret, "newer/1", "postraft-node/3")
	raw, err := net.Dial("tcp", n.Config.Bind)
	if err != nil {
		t.Fatal(err)
	}
	defer raw.Close()
	conn, err := newer.Client(t.Context(), raw, "postraft-node/3")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(testkit.Patience))
	for _, command := range []string{"", "garbage", "\xfa\x07\x00"} { // the last is an empty body of kind 127
		sendRequest(conn, 1, len(command), command)
		const refused = 3
		if outcome, text, err := receiveAnswer(conn); err != nil || outcome != refused {
			t.Errorf("%q: answer %d, %s, %v; want that it is refused", command, outcome, text, err)
		}
	}
	n.Create("t")
	n.Put("t", "k", "v")
}

// sendRequest writes a request to the port of a node: its kind, the size that it announces, and the payload.
func sendRequest(w io.Writer, kind byte, size int, payload string) {
	w.Write(append(binary.BigEndian.AppendUint32([]byte{kind}, uint32(size)), payload...))
}

// receiveAnswer reads the answer to a request.
func receiveAnswer(r io.Reader) (outcome byte, body []byte, err error) {
	var head [5]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, nil, err
	}
	body = make([]byte, binary.BigEndian.Uint32(head[1:]))
	_, err = io.ReadFull(r, body)
	return head[0], body, err
}

// identity makes one from the secret of a cluster, for a node that a test plays.
func identity(t *testing.T, secret, id, protocol string) *trust.Identity {
	t.Helper()
	made, err := trust.New(trust.Config{ID: id, Protocols: []string{protocol}, Secrets: trust.Secrets{secret}})
	if err != nil {
		t.Fatal(err)
	}
	return made
}
