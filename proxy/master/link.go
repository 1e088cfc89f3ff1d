package master

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"postraft/proxy/internal/nonblock"
)

const (
	maxMessage        = 16 << 20
	linkTimeout       = 5 * time.Second // for a hello and its reply, and for a connection to the stock service
	heartbeatInterval = time.Second     // pause between heartbeats of the agent

	// maxSilence is how long a front end waits for a message before it regards the agent as hung.
	maxSilence = 3 * heartbeatInterval
)

// A Hello has what the agent must know about a front end.
type Hello struct {
	Service     string   // name in master.cf
	Program     string   // name of the command in master.cf, without its directory
	PID         int      // process ID of the front end
	ConfigDir   string   // configuration directory of the Postfix instance
	Write       bool     // allow updates and deletes
	MailVersion string   // mail_version of Postfix
	SMTPUTF8    bool     // smtputf8_enable
	Approved    [][]byte // tables that main.cf approves, as maptype:mapname; JSON would change a string that is not UTF-8
	Passthrough bool     // the front end can connect to the stock proxymap(8)

	// Standby says that the front end has a standby copy. It then keeps its sockets until the agent is ready.
	Standby bool `json:",omitempty"`

	// Verbose says that the service has the option -v, so the front end wants a line for each request; see requestlog.go.
	Verbose bool `json:",omitempty"`

	// IPCTimeout is ipc_timeout. It is zero if that is unknown.
	IPCTimeout time.Duration `json:",omitzero"`

	// FirstDeferral is when the first lookup since the last reload of Postfix was deferred. It is zero if none was.
	FirstDeferral time.Time `json:",omitzero"`

	// TableFiles are Postfix's files for the SQL and LDAP tables that the agent reads. The front end exits when one of them changes.
	TableFiles []TableFile `json:",omitempty"`
}

// A TableFile is the file of an SQL or LDAP table, as it was when the front end started. It contains a password.
type TableFile struct {
	Path     string
	Text     []byte
	Modified time.Time
}

// A message is sent between front end and agent. The agent's first one accepts the sockets, unless it has Refused. After
// that, an empty one is a heartbeat. Both sides ignore fields that they do not know.
type message struct {
	Hello *Hello `json:",omitempty"` // first message of the front end; the listening sockets are attached

	Refused string `json:",omitempty"` // from the agent: why it does not accept the sockets
	Log     string `json:",omitempty"` // from the agent: a warning for the log of Postfix

	// NotReady accompanies Refused while the agent would defer lookups.
	NotReady bool `json:",omitempty"`

	// Accepted and Closed have the number of a client's connection, which is attached to Accepted; see clients.go.
	Accepted uint64 `json:",omitempty"`
	Closed   uint64 `json:",omitempty"`

	// FirstDeferral in a heartbeat is like the field of Hello, but includes the lookups that the agent has deferred.
	FirstDeferral time.Time `json:",omitzero"`

	// Dial is the number of a request from the agent for a connection to the stock service. The front end replies with the same
	// number and the connection attached, or with Error.
	Dial  int    `json:",omitempty"`
	Error string `json:",omitempty"`

	// Private turns Dial into a request for a connection to a proxymap(8) that serves nobody else.
	Private bool `json:",omitempty"`

	// Requests are lines from the agent for the log of Postfix. DroppedRequests counts those that the agent had no room for.
	Requests        []string `json:",omitempty"`
	DroppedRequests int      `json:",omitempty"`
}

// A link is the Unix connection between a front end and the agent. On the wire, a message is its length in four bytes
// (big endian) and its JSON text. Descriptors are attached to the first byte.
type link struct {
	conn *net.UnixConn
	mu   sync.Mutex // held while sending
}

func (l *link) send(m *message, fds ...int) error {
	return l.sendBefore(time.Now().Add(linkTimeout), m, fds)
}

// sendBefore is send with another deadline, or with none if that is zero.
func (l *link) sendBefore(deadline time.Time, m *message, fds []int) error {
	body, err := json.Marshal(m)
	if err != nil {
		return err
	}
	data := append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
	var rights []byte
	if len(fds) > 0 {
		rights = syscall.UnixRights(fds...)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conn.SetWriteDeadline(deadline)
	n, _, err := l.conn.WriteMsgUnix(data, rights, nil)
	if err == nil && n < len(data) {
		_, err = l.conn.Write(data[n:])
	}
	return err
}

// hasEnded reports whether either side has closed the link. It asks the socket, so it never lags behind the other process.
func (l *link) hasEnded() bool {
	polled := []unix.PollFd{{Events: unix.POLLIN}}
	err := nonblock.WithDescriptor(l.conn, func(fd int) error {
		polled[0].Fd = int32(fd)
		_, err := unix.Poll(polled, 0)
		return err
	})
	return errors.Is(err, net.ErrClosed) || polled[0].Revents&unix.POLLHUP != 0
}

// receive returns the next message and the attached descriptors. The caller must close them.
func (l *link) receive() (m message, fds []int, err error) {
	var head [4]byte
	oob := make([]byte, syscall.CmsgSpace(4*maxSockets))
	n, oobn, _, _, err := l.conn.ReadMsgUnix(head[:], oob)
	if err != nil {
		return m, nil, err
	}
	defer func() {
		if err != nil {
			closeAll(fds)
			fds = nil
		}
	}()
	if fds, err = descriptors(oob[:oobn]); err != nil {
		return m, fds, err
	}
	if _, err = io.ReadFull(l.conn, head[n:]); err != nil {
		return m, fds, err
	}
	size := binary.BigEndian.Uint32(head[:])
	if size > maxMessage {
		return m, fds, fmt.Errorf("message of %d bytes: at most %d are allowed", size, maxMessage)
	}
	body := make([]byte, size)
	if _, err = io.ReadFull(l.conn, body); err != nil {
		return m, fds, err
	}
	return m, fds, json.Unmarshal(body, &m)
}

func descriptors(oob []byte) (fds []int, err error) {
	controls, err := syscall.ParseSocketControlMessage(oob)
	if err != nil {
		return nil, fmt.Errorf("receive descriptors: %w", err)
	}
	for i := range controls {
		rights, err := syscall.ParseUnixRights(&controls[i])
		if err != nil {
			return fds, fmt.Errorf("receive descriptors: %w", err)
		}
		fds = append(fds, rights...)
	}
	return fds, nil
}

func closeAll(fds []int) {
	for _, fd := range fds {
		syscall.Close(fd)
	}
}
