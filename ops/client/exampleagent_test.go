package client_test

// This file runs the agent that the examples talk to. An example has no *testing.T, so a failure ends the process.

import (
	"context"
	"errors"
	"io"
	"log"
	"os"
	"path/filepath"
	"sync"
	"time"

	"postraft/cluster/trust"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/dict/base/wait"
	"postraft/fsm"
	"postraft/ops/agent"
	agentconfig "postraft/ops/agent/config"
	"postraft/ops/api"
	"postraft/ops/client"
)

// startAgentWithTable starts a cluster of one node with an empty table. It returns the path of the admin socket, and a function that stops
// the agent and removes its files.
func startAgentWithTable(table string) (socket string, stop func()) {
	dir, err := os.MkdirTemp("", "agent")
	if err != nil {
		log.Fatal(err)
	}
	settings, err := settingsIn(dir)
	if err != nil {
		log.Fatal(err)
	}

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := agent.Run(ctx, settings, agent.Options{Stderr: io.Discard}); err != nil {
			log.Fatal(err)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
		os.RemoveAll(dir)
	}

	socket = filepath.Join(dir, "run", api.AdminSocket)
	admin := client.New(socket, time.Minute)
	if err := awaitReady(ctx, admin); err != nil {
		log.Fatal(err)
	}
	if err := admin.ChangeTable(ctx, &fsm.Create{Table: table, Type: dict.TypeHash}); err != nil {
		log.Fatal(err)
	}
	return socket, stop
}

// awaitReady waits until the agent has formed its cluster.
func awaitReady(ctx context.Context, admin *client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, testkit.Patience)
	defer cancel()
	for {
		status, err := admin.Status(ctx)
		if err == nil && status.Ready {
			return nil
		}
		if !wait.Sleep(ctx, 20*time.Millisecond) {
			return errors.Join(errors.New("the agent is not ready"), err)
		}
	}
}

// settingsIn returns the settings of an agent that has all its files in dir, listens on loopback, and knows no Postfix.
func settingsIn(dir string) (*agentconfig.Settings, error) {
	secretFile := filepath.Join(dir, "secret")
	if err := os.WriteFile(secretFile, []byte(trust.NewSecret()), 0o600); err != nil {
		return nil, err
	}
	settings := agentconfig.New()
	err := settings.Flags.Parse([]string{
		"--config", os.DevNull,
		"--name", "mx1",
		"--bootstrap-expect", "1",
		"--heartbeat-timeout", "100ms",
		"--secret-file", secretFile,
		"--data-dir", filepath.Join(dir, "data"),
		"--run-dir", filepath.Join(dir, "run"),
		"--postfix-config", filepath.Join(dir, "no-postfix"),
		"--http", "",
	})
	if err != nil {
		return nil, err
	}
	if err := settings.Load(nil); err != nil {
		return nil, err
	}
	// The kernel chooses free ports. The flags refuse port 0, because other nodes would not know the result.
	settings.Node.Bind = "127.0.0.1:0"
	settings.Node.Gossip = "127.0.0.1:0"
	return settings, nil
}
