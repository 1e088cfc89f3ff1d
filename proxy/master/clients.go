package master

// A Postfix client waits up to an hour for a reply. If the agent hangs, the clients that it has accepted must be freed without its
// help. Killing the agent would do that, but it needs privileges, and is harmful if the agent was only slow. Instead:
//
//  1. The agent sends the front end a duplicate of each connection that it accepts (ShareClient).
//  2. The front end holds the duplicate until the agent has closed the connection. It never reads or writes.
//  3. If the agent's heartbeats stop, the front end calls shutdown(2) on its duplicates, and exits. Unlike close(2), that ends a
//     connection for all processes that have it.
//  4. Each client repeats its request after a second, and reaches the next front end.
//
// So a false alarm costs each busy client one second.

import (
	"errors"
	"net"
	"syscall"
)

// ShareClient gives the front end a duplicate of a client's connection. The caller must call release when it has closed the
// connection, because the client sees the end only once the duplicate is closed too.
func (f *FrontEnd) ShareClient(conn net.Conn) (release func()) {
	if !f.holdsClients {
		return func() {}
	}
	number := f.lastClient.Add(1)
	err := f.link.sendConn(&message{Accepted: number}, conn)

	// Sending fails if the front end has exited. Usually the client is served all the same. But an agent that resumes after a hang
	// would defer the mail of a client that was waiting for the standby. Closing the connection sends the client there.
	if err != nil && f.Standby && !f.isAgentReady() {
		conn.Close()
	}
	return func() { f.link.send(&message{Closed: number}) }
}

// sendConn sends a message with a duplicate of a connection.
func (l *link) sendConn(m *message, conn net.Conn) error {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return errors.ErrUnsupported
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	var sendErr error
	err = raw.Control(func(fd uintptr) { sendErr = l.send(m, int(fd)) })
	return errors.Join(err, sendErr)
}

// heldClients has the descriptors of the front end's duplicates, by the number that the agent gave each connection.
type heldClients map[uint64]int

// release closes one duplicate.
func (h heldClients) release(number uint64) {
	if fd, ok := h[number]; ok {
		syscall.Close(fd)
		delete(h, number)
	}
}

// releaseAll closes all duplicates. The agent can still answer on its own descriptors.
func (h heldClients) releaseAll() {
	for number := range h {
		h.release(number)
	}
}

// disconnectAll ends the connections, also for the agent.
func (h heldClients) disconnectAll() {
	for _, fd := range h {
		syscall.Shutdown(fd, syscall.SHUT_RDWR)
	}
}
