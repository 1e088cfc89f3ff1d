package kit

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"postraft/dict"
	"postraft/dict/base/testkit"
)

// The statuses of replies.
const (
	StatusOK    = "0"
	StatusNoKey = "1"
	StatusRetry = "2"
	StatusDeny  = "4"
)

// The flags that Postfix's daemons send with their requests.
const (
	lookupFlags dict.Flags = 540736
	writeFlags  dict.Flags = 524672 // as smtp(8) does; unlike verify(8) and postscreen(8), it gets OK only after the commit
)

// ErrNotSent says that a request was not sent, so it certainly had no effect.
var ErrNotSent = errors.New("not sent")

// A Dialect is the form of the proxymap protocol in a range of Postfix versions.
type Dialect int

// The dialects.
const (
	Postfix36  Dialect = iota // 3.6 to 3.10
	Postfix35                 // The server does not announce itself.
	Postfix311                // Requests have a second set of flags, and all replies have flags.
)

// A Proxymap is a client of a proxymap or proxywrite service. It shares no code with package proxy, so that it can find the faults
// of that package. It connects when it needs to, and is not safe for concurrent use.
type Proxymap struct {
	Socket  string
	Dialect Dialect
	Timeout time.Duration // for a request with all its repetitions

	// Pause is how long the client waits before it repeats a request whose connection has broken. With zero it repeats nothing, so
	// each write is sent at most once.
	Pause time.Duration

	// TableKind is dict.Fixed or dict.Pattern, if the test knows it. A client of Postfix 3.11 learns that from its open, and repeats it in
	// each request. Without dict.Fixed, the proxymap(8) of that version folds no key.
	TableKind dict.Flags

	conn   *net.UnixConn
	reader *bufio.Reader
}

// NewProxymap returns a client that behaves as the daemons of Postfix 3.6 to 3.10 do.
func NewProxymap(socket string) *Proxymap {
	return &Proxymap{Socket: socket, Timeout: testkit.Patience, Pause: time.Second}
}

// Lookup returns the status and the value for a key.
func (c *Proxymap) Lookup(table, key string) (status, value string, err error) {
	reply, err := c.request("lookup", table, lookupFlags, "key", key)
	if err != nil {
		return "", "", err
	}
	if len(reply) != 2 {
		return "", "", fmt.Errorf("lookup: the reply is %q", reply)
	}
	return reply[0], reply[1], nil
}

// Update sets the value of a key, and returns the status.
func (c *Proxymap) Update(table, key, value string) (status string, err error) {
	return c.write("update", table, "key", key, "value", value)
}

// Delete deletes a key, and returns the status.
func (c *Proxymap) Delete(table, key string) (status string, err error) {
	return c.write("delete", table, "key", key)
}

func (c *Proxymap) write(name, table string, attributes ...string) (status string, err error) {
	reply, err := c.request(name, table, writeFlags, attributes...)
	if err != nil {
		return "", err
	}
	if len(reply) != 1 {
		return "", fmt.Errorf("%s: the reply is %q", name, reply)
	}
	return reply[0], nil
}

// Sequence returns the first entry of a table if position is 0, and otherwise the next one.
func (c *Proxymap) Sequence(table string, position int) (status, key, value string, err error) {
	reply, err := c.request("sequence", table, writeFlags, "function", fmt.Sprint(min(position, 1)))
	if err != nil {
		return "", "", "", err
	}
	if len(reply) != 3 {
		return "", "", "", fmt.Errorf("sequence: the reply is %q", reply)
	}
	return reply[0], reply[1], reply[2], nil
}

// Open opens a table, and returns the values of the reply.
func (c *Proxymap) Open(table string) ([]string, error) {
	if c.Dialect == Postfix311 {
		return c.Ask("request", "open", "table", table, "instance_flags", "0")
	}
	return c.Ask("request", "open", "table", table, "flags", "0")
}

// request sends any request but an open. Its result has no flags, whatever the dialect.
func (c *Proxymap) request(name, table string, flags dict.Flags, attributes ...string) ([]string, error) {
	head := []string{"request", name, "table", table}
	if c.Dialect == Postfix311 {
		head = append(head, "instance_flags", fmt.Sprint(uint32(flags)))
		// The flags of a request replace those of the table. A genuine client has learned these from its open.
		flags |= dict.Try0Null | dict.Try1Null | c.TableKind
	}
	head = append(head, "flags", fmt.Sprint(uint32(flags)))

	reply, err := c.Ask(slices.Concat(head, attributes)...)
	if err != nil || c.Dialect != Postfix311 {
		return reply, err
	}
	if len(reply) < 2 {
		return nil, fmt.Errorf("%s: the reply %q has no flags", name, reply)
	}
	return slices.Delete(reply, 1, 2), nil
}

// Ask sends a request, given as names and values in turn, and returns the values of the reply. After any error but ErrNotSent, it
// is unknown whether the request had an effect.
func (c *Proxymap) Ask(attributes ...string) ([]string, error) {
	deadline := time.Now().Add(c.Timeout)
	for {
		reply, err := c.exchange(attributes, deadline)
		if err == nil {
			return reply.Values(), nil
		}
		c.Close()
		if c.Pause == 0 || time.Now().After(deadline) {
			return nil, err
		}
		time.Sleep(c.Pause)
	}
}

func (c *Proxymap) exchange(attributes []string, deadline time.Time) (Reply, error) {
	if c.conn == nil || c.isClosedByServer() {
		if err := c.Connect(deadline); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrNotSent, err)
		}
	}
	if err := c.Send(attributes, deadline); err != nil {
		return nil, err
	}
	return c.Receive(deadline)
}

// isClosedByServer reports whether an idle connection is readable, which can only mean its end. Postfix checks that too.
func (c *Proxymap) isClosedByServer() bool {
	raw, err := c.conn.SyscallConn()
	if err != nil {
		return true
	}
	var peekErr error
	err = raw.Control(func(fd uintptr) {
		_, _, peekErr = unix.Recvfrom(int(fd), make([]byte, 1), unix.MSG_PEEK|unix.MSG_DONTWAIT)
	})
	return err != nil || !errors.Is(peekErr, unix.EAGAIN)
}

// Connect opens a new connection, and reads the server's announcement. Together with Send and Receive, it is for tests that need to
// control each step.
func (c *Proxymap) Connect(deadline time.Time) error {
	c.Close()
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: c.Socket, Net: "unix"})
	if err != nil {
		return err
	}
	c.conn = conn
	c.reader = bufio.NewReader(conn)
	if c.Dialect == Postfix35 {
		return nil
	}

	announcement, err := c.Receive(deadline)
	if err != nil {
		return fmt.Errorf("read the announcement: %w", err)
	}
	if announcement.String() != "protocol=proxymap_protocol" {
		return fmt.Errorf("the announcement is %q", announcement)
	}
	return nil
}

// Send writes a request to the open connection.
func (c *Proxymap) Send(attributes []string, deadline time.Time) error {
	c.conn.SetWriteDeadline(deadline)
	_, err := c.conn.Write([]byte(strings.Join(attributes, "\x00") + "\x00\x00"))
	return err
}

// Receive reads a reply from the open connection. With an error, it returns the attributes that have arrived.
func (c *Proxymap) Receive(deadline time.Time) (Reply, error) {
	c.conn.SetReadDeadline(deadline)
	var reply Reply
	for {
		name, err := c.readString()
		if err != nil || name == "" {
			return reply, err
		}
		value, err := c.readString()
		if err != nil {
			return reply, err
		}
		reply = append(reply, Attribute{Name: name, Value: value})
	}
}

func (c *Proxymap) readString() (string, error) {
	text, err := c.reader.ReadString(0)
	return strings.TrimSuffix(text, "\x00"), err
}

// Close closes the connection, if there is one. The next request opens another.
func (c *Proxymap) Close() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

// An Attribute is a part of a reply.
type Attribute struct {
	Name  string
	Value string
}

// A Reply is what a server sends for one request.
type Reply []Attribute

// Values returns the values in their order.
func (r Reply) Values() []string {
	var values []string
	for _, attribute := range r {
		values = append(values, attribute.Value)
	}
	return values
}

// String returns the reply in the form "status=0 value=x".
func (r Reply) String() string {
	var words []string
	for _, attribute := range r {
		words = append(words, attribute.Name+"="+attribute.Value)
	}
	return strings.Join(words, " ")
}
