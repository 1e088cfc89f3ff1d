package main

// A check or a trace looks up keys in tables that only Postfix's user may read, such as an SQL table with a password. Those lookups must
// not reach a proxymap(8) that serves mail. After one failed query, that process avoids the database for a minute, and defers every message.
//
// So the front end starts a private proxymap(8) for each connection on which the agent makes lookups of its own. The process has the same
// user and main.cf as the stock service, and therefore approves the same tables. The front end stands in for master(8):
//
//  1. It gives the agent one end of a socket pair, and keeps the other.
//  2. It starts the process with a listening socket, on which the only connection is its own.
//  3. It copies bytes in both directions, and kills the process when either side closes. That also ends a query that hangs.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"

	"postraft/proxy/master"
)

// maxPrivateProxymaps limits the processes, each of which may connect to the databases. Further connections wait for their turn.
const maxPrivateProxymaps = 8

type privateProxymaps struct {
	program string
	args    []string

	ctx     context.Context // ends in close
	cancel  context.CancelFunc
	running sync.WaitGroup

	slotsCh    chan struct{} // has an element for each process
	lastSocket atomic.Uint64 // makes the names of the listening sockets unique
}

// newPrivateProxymaps starts no process yet. overrides are the -o options of this service. The caller must call close.
func newPrivateProxymaps(daemonDir string, overrides []master.Parameter) *privateProxymaps {
	// The option -l says that the process is the only one of its service, and needs no lock file.
	args := []string{"-n", "proxymap", "-t", "unix", "-l"}
	for _, override := range overrides {
		args = append(args, "-o", override.Name+"="+override.Value)
	}
	args = append(args, "-o", "syslog_name=postraft-lookup")

	ctx, cancel := context.WithCancel(context.Background())
	return &privateProxymaps{
		program: filepath.Join(daemonDir, "proxymap"),
		args:    args,
		ctx:     ctx,
		cancel:  cancel,
		slotsCh: make(chan struct{}, maxPrivateProxymaps),
	}
}

// close kills all processes, and waits for them.
func (p *privateProxymaps) close() {
	p.cancel()
	p.running.Wait()
}

// Dial returns a connection to a new process. It does not block. If the process cannot be started, the connection is closed.
func (p *privateProxymaps) Dial() (net.Conn, error) {
	ours, theirs, err := socketPair()
	if err != nil {
		return nil, err
	}
	defer theirs.Close() // FileConn makes a duplicate.
	conn, err := net.FileConn(theirs)
	if err != nil {
		ours.Close()
		return nil, err
	}
	p.running.Go(func() {
		defer ours.Close()
		select {
		case p.slotsCh <- struct{}{}:
			p.serve(ours) // After an error, the agent uses postmap(1), and reports if that fails too.
			<-p.slotsCh
		case <-p.ctx.Done():
		}
	})
	return conn, nil
}

// serve runs one process, and relays between it and the agent until either side closes.
func (p *privateProxymaps) serve(agent *os.File) error {
	listener, process, err := p.newConnectedListener()
	if err != nil {
		return err
	}
	defer process.Close()

	// The process exits at the end of file on its status socket, so it cannot outlive a front end that is killed.
	status, statusOfProcess, err := socketPair()
	if err != nil {
		listener.Close()
		return err
	}
	defer status.Close()

	ctx, kill := context.WithCancel(p.ctx)
	defer kill()
	cmd := exec.CommandContext(ctx, p.program, p.args...)
	// These are the descriptors 3 to 6, which package master describes. proxymap(8) does not use the first two.
	cmd.ExtraFiles = []*os.File{statusOfProcess, statusOfProcess, statusOfProcess, listener}
	err = cmd.Start()
	listener.Close()
	statusOfProcess.Close()
	if err != nil {
		return err
	}

	var copying sync.WaitGroup
	copying.Go(func() {
		io.Copy(process, agent)
		kill()
	})
	copying.Go(func() { io.Copy(agent, process) })
	err = cmd.Wait()
	agent.Close()
	process.Close()
	copying.Wait()
	return err
}

// newConnectedListener returns a listening socket without a name, and the one connection that waits on it.
func (p *privateProxymaps) newConnectedListener() (*os.File, net.Conn, error) {
	// Only Postfix's user can enter this directory of the queue.
	path := filepath.Join("private", fmt.Sprintf("postraft-lookup.%d.%d", os.Getpid(), p.lastSocket.Add(1)))
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err != nil {
		return nil, nil, err
	}
	defer listener.Close() // This removes the name. The file is a duplicate, and stays open.

	conn, err := net.Dial("unix", path)
	if err != nil {
		return nil, nil, err
	}
	file, err := listener.File()
	if err != nil {
		return nil, nil, errors.Join(err, conn.Close())
	}
	return file, conn, nil
}

// socketPair returns two connected sockets. Closing one interrupts a read from it.
func socketPair() (first, second *os.File, err error) {
	// The lock keeps a process that starts meanwhile from inheriting the descriptors.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("create a socket pair: %w", err)
	}
	for _, fd := range fds {
		syscall.CloseOnExec(fd)
		syscall.SetNonblock(fd, true) // It fails only for an invalid descriptor.
	}
	return os.NewFile(uintptr(fds[0]), "socket pair"), os.NewFile(uintptr(fds[1]), "socket pair"), nil
}
