package ldap

import (
	"context"
	"math"
	"time"

	ber "github.com/go-asn1-ber/asn1-ber"
	goldap "github.com/go-ldap/ldap/v3"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/queryshape"
)

// The library would read an entry of up to 2 GiB into memory, and has no limit for a single connection.
func init() {
	ber.MaxPacketLengthBytes = conn.MaxRowSize
}

// A session implements conn.Session. A directory has neither snapshots nor locks, so a transaction only sets the time limit of the searches.
// The server abandons a search when its connection closes.
type session struct {
	conn *goldap.Conn
	host string

	timeLimit     int                 // of each search, in seconds; 0 for none
	returnedTypes map[string][]string // the results of client.typesOf

	schema       queryshape.Schema // the result of client.readSchema
	schemaReadAt time.Time
}

// Address implements conn.Session.
func (s *session) Address() string {
	return s.host
}

// Ping implements conn.Session. It searches for the root entry, without attributes. A refusal also shows that the server answers.
func (s *session) Ping(ctx context.Context) error {
	stopWatching := context.AfterFunc(ctx, s.Close)
	defer stopWatching()

	const noAttributes = "1.1"
	_, err := s.conn.Search(&goldap.SearchRequest{Scope: goldap.ScopeBaseObject, Filter: anyEntry, Attributes: []string{noAttributes}})
	if goldap.IsErrorAnyOf(err, goldap.LDAPResultNoSuchObject, goldap.LDAPResultInsufficientAccessRights, goldap.LDAPResultUnwillingToPerform) {
		return nil
	}
	return err
}

// AccountLimits implements conn.Session. A directory does not tell any.
func (s *session) AccountLimits(context.Context) conn.AccountLimits {
	return conn.AccountLimits{}
}

// Begin implements conn.Session.
func (s *session) Begin(_ context.Context, options conn.Transaction) error {
	s.timeLimit = int(math.Ceil(options.StatementLimit.Seconds()))
	return nil
}

// Table implements conn.Session.
func (s *session) Table(work conn.Work) conn.TableReader {
	return &client{
		session:  s,
		file:     work.File,
		notes:    work.Notes,
		received: work.Received,
	}
}

// Verify implements conn.Session.
func (s *session) Verify(context.Context) error {
	return nil
}

// End implements conn.Session.
func (s *session) End(context.Context) {}

// Close implements conn.Session.
func (s *session) Close() {
	s.conn.Close()
}

// closeOnCancel closes the session if ctx ends before stop is called. A search takes no context, so that is the only way to interrupt it.
func (c *client) closeOnCancel(ctx context.Context) (stop func() bool) {
	return context.AfterFunc(ctx, c.session.Close)
}
