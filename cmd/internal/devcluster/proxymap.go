package devcluster

// This file is a small client of Postfix's proxymap protocol, with which the demo shows a lookup even on a machine without Postfix.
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
