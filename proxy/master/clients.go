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
	"net"
	"syscall"

	"golang.org/x/sys/unix"

	"postraft/proxy/internal/nonblock"
)

// ShareClient gives the front end a duplicate of a client's connection, unless the front end has long stopped reading. It never blocks.
// The caller must call release when it has closed the connection. The client sees the end only once the duplicate is closed too,
// unless the caller uses shutdown(2).
func (f *FrontEnd) ShareClient(conn net.Conn) (release func()) {
	// A client is usually served even if the front end has exited. But an agent that resumes after a hang would defer the mail of a
	// client that was waiting for the standby. Closing the connection sends the client there.
	if f.Standby && !f.isAgentReady() && f.link.hasEnded() {
		conn.Close()
		return func() {}
	}

	var duplicate int
	err := nonblock.WithDescriptor(conn, func(fd int) (err error) {
		duplicate, err = unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
		return err
	})
	number := f.lastClient.Add(1)
	if err != nil || !f.outbox.offer(&message{Accepted: number}, duplicate) {
		return func() {}
	}
	return func() { f.outbox.add(&message{Closed: number}) }
}

// heldClients has the descriptors of the front end's duplicates, by the number that the agent gave each connection.
type heldClients map[uint64]int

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
