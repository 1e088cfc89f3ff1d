package devcluster

// Answering Postfix's proxymap requests is postraft's main job, so the demo shows it even on a machine without Postfix. This file
// has the small client that it needs for that.
//
// A request or a reply is a list of attributes. Each name and each value ends with a NUL byte, and an empty name ends the list:
//
//	request\0lookup\0table\0raft:virtual_alias\0flags\00\0key\0info@example.com\0\0
//	status\00\0value\0alice@example.com\0\0

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"

	"postraft/dict"
)

// A RoundTrip shows replication as Postfix sees it: an alias is written through the proxywrite socket of one node, and read from
// the proxymap socket of another.
type RoundTrip struct {
	Key     string
	Written string
	Read    string
}

// MakeRoundTrip writes an alias to SampleTable on the writer, and looks it up on the reader. Both must be ready.
func MakeRoundTrip(ctx context.Context, writer, reader *Node) (RoundTrip, error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	trip := RoundTrip{Key: "hello@example.com", Written: "alice@example.com"}

	// The user may have changed the alias in an earlier run with the same directory, and expects to find it that way.
	previous, err := lookUpAlias(ctx, writer.proxymapSocket(), trip.Key)
	if err != nil {
		return RoundTrip{}, err
	}
	if previous != "" {
		trip.Written = previous
	}
	if err := updateAlias(ctx, writer.proxywriteSocket(), trip.Key, trip.Written); err != nil {
		return RoundTrip{}, err
	}

	// A proxymap lookup never waits for replication. A request to the admin socket does, so it serves as a barrier.
	if _, err := reader.client(startTimeout).Table(ctx, SampleTable); err != nil {
		return RoundTrip{}, fmt.Errorf("wait for the alias on %s: %w", reader.Name, err)
	}
	trip.Read, err = lookUpAlias(ctx, reader.proxymapSocket(), trip.Key)
	if err != nil {
		return RoundTrip{}, err
	}
	return trip, nil
}

// The statuses of a successful reply, as in Postfix's dict_proxy.h.
const (
	statusOK    = "0"
	statusNoKey = "1"
)

// lookUpAlias returns the value of a key in SampleTable, or "" if there is none.
func lookUpAlias(ctx context.Context, socket, key string) (string, error) {
	reply, err := exchange(ctx, socket, []string{
		"request", "lookup",
		"table", "raft:" + SampleTable,
		"flags", "0",
		"key", key,
	})
	if err != nil {
		return "", fmt.Errorf("lookup on %s: %w", socket, err)
	}
	return reply["value"], nil
}

func updateAlias(ctx context.Context, socket, key, value string) error {
	_, err := exchange(ctx, socket, []string{
		"request", "update",
		"table", "raft:" + SampleTable,
		"flags", strconv.Itoa(int(dict.DupReplace)),
		"key", key,
		"value", value,
	})
	if err != nil {
		return fmt.Errorf("update on %s: %w", socket, err)
	}
	return nil
}

// exchange sends one request, given as alternating names and values, and returns the attributes of a successful reply.
func exchange(ctx context.Context, socket string, request []string) (map[string]string, error) {
	var dialer net.Dialer
	conn, err := dialer.DialContext(ctx, "unix", socket)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()

	if _, err := io.WriteString(conn, strings.Join(request, "\x00")+"\x00\x00"); err != nil {
		return nil, err
	}
	in := bufio.NewReader(conn)
	reply, err := readAttributes(in)
	if err != nil {
		return nil, err
	}
	// The agent first announces its protocol, unless the installed Postfix is older than 3.6.
	if _, isAnnouncement := reply["protocol"]; isAnnouncement {
		reply, err = readAttributes(in)
		if err != nil {
			return nil, err
		}
	}
	if status := reply["status"]; status != statusOK && status != statusNoKey {
		return nil, fmt.Errorf("the agent replied with proxymap status %s", status)
	}
	return reply, nil
}

// readAttributes reads one list of attributes, and returns their values by name.
func readAttributes(in *bufio.Reader) (map[string]string, error) {
	attributes := map[string]string{}
	for {
		name, err := readString(in)
		if err != nil {
			return nil, err
		}
		if name == "" {
			return attributes, nil
		}
		value, err := readString(in)
		if err != nil {
			return nil, err
		}
		attributes[name] = value
	}
}

func readString(in *bufio.Reader) (string, error) {
	text, err := in.ReadString(0)
	return strings.TrimSuffix(text, "\x00"), err
}
