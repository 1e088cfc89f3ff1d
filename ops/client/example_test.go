package client_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"time"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/client"
)

// This example writes an alias that Postfix will find, and reads it back.
func ExampleClient_Put() {
	// On a node, the socket is /run/postraft/admin.sock. From another host, use client.NewRemote with a token.
	socket, stop := startAgentWithTable("virtual")
	defer stop()
	agent := client.New(socket, time.Minute)
	ctx := context.Background()

	// Postfix looks up sales@example.com, however the sender has spelled it. Put folds the key in the same way.
	key := []byte("Sales@Example.com")
	const force = false
	if err := agent.Put(ctx, "virtual", key, []byte("alice@example.com"), force); err != nil {
		log.Fatal(err)
	}

	// Unless exact is set, Get folds the key as Postfix does.
	const exact, consistent = false, true
	entry, err := agent.Get(ctx, "virtual", []byte("SALES@example.com"), exact, consistent)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(entry.Found, entry.Asked, entry.Value)
	// Output: true sales@example.com alice@example.com
}

// This example writes a key with a capital letter. Delete takes a key as it is too, so it can remove such an entry.
func ExampleClient_PutExact() {
	socket, stop := startAgentWithTable("logins")
	defer stop()
	agent := client.New(socket, time.Minute)
	ctx := context.Background()

	const force = false
	if err := agent.PutExact(ctx, "logins", []byte("Ann"), []byte("OK"), api.EntryDetails{}, force); err != nil {
		log.Fatal(err)
	}
	for _, key := range []string{"ann", "Ann"} {
		found, err := agent.Delete(ctx, "logins", []byte(key), force)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(key, found)
	}
	// Output:
	// ann false
	// Ann true
}

// This example saves a snapshot file, which "postraft snapshot restore" accepts, and lists the tables in it.
func ExampleClient_SaveSnapshot() {
	// On a node, the socket is /run/postraft/admin.sock. No token may save a snapshot.
	socket, stop := startAgentWithTable("virtual")
	defer stop()
	agent := client.New(socket, time.Minute)

	dir, err := os.MkdirTemp("", "backup")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "tables.snapshot")
	if err := saveSnapshot(context.Background(), agent, path); err != nil {
		log.Fatal(err)
	}

	file, err := os.Open(path)
	if err != nil {
		log.Fatal(err)
	}
	defer file.Close()
	snapshot, err := fsm.ReadSnapshot(file)
	if err != nil {
		log.Fatal(err)
	}
	for _, table := range snapshot.State.Tables() {
		fmt.Println(table.Name)
	}
	// Output: virtual
}

// saveSnapshot writes to a temporary file first, so that a failure leaves the previous backup at path intact. Only the owner can read
// the new file, which matters because a snapshot is not encrypted.
func saveSnapshot(ctx context.Context, agent *client.Client, path string) error {
	file, err := os.CreateTemp(filepath.Dir(path), "incomplete")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	defer file.Close()

	if err := agent.SaveSnapshot(ctx, file); err != nil {
		return err
	}
	if err := file.Sync(); err != nil {
		return err
	}
	return os.Rename(file.Name(), path)
}
