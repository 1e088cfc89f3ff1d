package main

import (
	"context"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"postraft/proxy/master"
)

// TestFindAgent_Timeout ensures that clients wait for a missing agent long enough for its restart, and for less than two seconds.
func TestFindAgent_Timeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), findAgentTimeout)
		defer cancel()
		began := time.Now()
		_, err := master.FindAgent(ctx, filepath.Join(t.TempDir(), "s"), &master.Hello{}, nil)
		if took := time.Since(began); err == nil || took < time.Second || took >= 2*time.Second {
			t.Errorf("after %v: %v", took, err)
		}
	})
}

// TestWaitForAgent_Pace ensures that a front end looks for its agent at least twice a second, also during a long outage.
func TestWaitForAgent_Pace(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	listener, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	// This stands in for an agent that exits before it answers. It runs outside the bubble, whose clock it would stop.
	var attempts atomic.Int64
	var accepting sync.WaitGroup
	defer accepting.Wait()
	defer listener.Close()
	accepting.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			attempts.Add(1)
			conn.Read(make([]byte, 1))
			conn.Close()
		}
	})

	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		master.WaitForAgent(ctx, path)
	})
	if got := attempts.Load(); got < 60 {
		t.Errorf("%d attempts in 30 s", got)
	}
}
