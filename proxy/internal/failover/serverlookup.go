package failover

// Sometimes postraft needs a server's answer for a key that no client has looked up, for example to test whether the server works.
// It has no database connection for that. It sends the lookup to Postfix's own proxymap(8), as it does with the requests of clients.

import (
	"context"

	"postraft/proxy/internal/wire"
)

// lookUpOnServer looks up a key in an SQL or LDAP table, with the protocol version and the flags of clientRequest. It blocks until the
// reply arrives, ctx ends, or the server is found to hang.
func (s *Session) lookUpOnServer(ctx context.Context, table serverTable, clientRequest *wire.Request, key []byte) (wire.Reply, error) {
	ctx, stop := s.cancelIfHung(ctx, table, clientRequest)
	defer stop()
	request := table.appendLookup(nil, clientRequest, key)
	reply, err := s.service.Stock.Forward(ctx, nil, request)
	if err != nil {
		return wire.Reply{}, err
	}
	return wire.ParseReply(reply, wire.Lookup), nil
}
