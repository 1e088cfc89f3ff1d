package stock

// This file lets postraft make lookups of its own through Postfix's proxymap(8), for example to trace the route of a message.

import (
	"context"
	"errors"
	"fmt"

	"postraft/dict"
	"postraft/proxy/internal/wire"
	"postraft/proxy/postcmd"
)

const (
	lockFlag = 1 << 6 // DICT_FLAG_LOCK

	// addressTableFlags are the flags with which Postfix opens a table of addresses.
	addressTableFlags = lockFlag | dict.FoldFix | dict.UTF8Request
)

var errRefused = errors.New("the stock service refuses the table, or its reply is malformed")

// Lookup asks the service for a key, as a daemon of this version of Postfix does. It returns dict.ErrRetry if the service says
// that the table has failed. flags are added to those of an address table. The key must have no NUL.
//
// A failed lookup can make the process avoid the table's server, so the service should not be one that answers Postfix.
func (c *Client) Lookup(ctx context.Context, mailVersion, table, key string, flags dict.Flags) (value string, found bool, err error) {
	request := wire.Request{
		Op:            wire.Lookup,
		Table:         []byte(table),
		InstanceFlags: flags | addressTableFlags,
		Flags:         flags | addressTableFlags,
		Key:           []byte(key),
	}
	if postcmd.AtLeast(mailVersion, 3, 11) {
		// In this version, the flags of a request replace those of the table. Without its own, a table would not even fold the key.
		request.Version = wire.Since311
		request.Flags, err = c.tableFlags(ctx, request)
		if err != nil {
			return "", false, err
		}
	}

	reply, err := c.exchange(ctx, request)
	if err != nil {
		return "", false, err
	}
	switch reply.Status {
	case wire.OK, wire.NoKey:
		return string(reply.Value), reply.Status == wire.OK, nil
	case wire.Retry, wire.Config:
		return "", false, fmt.Errorf("proxymap(8) cannot use the table, see the mail log: %w", dict.ErrRetry)
	default:
		return "", false, errRefused
	}
}

// tableFlags opens the table of a request, and returns the flags that the table then has.
func (c *Client) tableFlags(ctx context.Context, request wire.Request) (dict.Flags, error) {
	request.Op = wire.Open
	reply, err := c.exchange(ctx, request)
	if err != nil {
		return 0, err
	}
	if reply.Status != wire.OK {
		return 0, errRefused
	}
	return reply.Flags, nil
}

func (c *Client) exchange(ctx context.Context, request wire.Request) (wire.Reply, error) {
	list, err := c.Forward(ctx, nil, request.Append(nil))
	if err != nil {
		return wire.Reply{}, err
	}
	return wire.ParseReply(list, request.Op), nil
}
