package stock_test

import (
	"context"
	"net"
	"strings"
	"sync"
	"testing"

	"postraft/proxy/internal/stock"
)

// TestClient_LookupWithTableFlags ensures that a lookup for Postfix 3.11 carries the flags that an open has returned. The
// service takes them for those of the table, and they decide whether it folds the key.
func TestClient_LookupWithTableFlags(t *testing.T) {
	// "|" stands for NUL.
	replies := map[string]string{
		"request|open|table|hash:/t|instance_flags|540736||":                       "status|0|flags|1589340||",
		"request|lookup|table|hash:/t|instance_flags|540736|flags|1589340|key|K||": "status|0|flags|1589340|value|v||",
	}
	serve := func(conn net.Conn) {
		defer conn.Close()
		buffer := make([]byte, 1024)
		for {
			n, err := conn.Read(buffer)
			if err != nil {
				return
			}
			request := strings.ReplaceAll(string(buffer[:n]), "\x00", "|")
			reply, isKnown := replies[request]
			if !isKnown {
				reply = "status|4|flags|0||"
			}
			conn.Write([]byte(strings.ReplaceAll(reply, "|", "\x00")))
		}
	}
	var serving sync.WaitGroup
	defer serving.Wait()
	service := &stock.Client{Dial: func(context.Context) (net.Conn, error) {
		client, server := net.Pipe()
		serving.Go(func() { serve(server) })
		return client, nil
	}}
	defer service.Close()

	value, found, err := service.Lookup(t.Context(), "3.11.0", "hash:/t", "K", 0)
	if value != "v" || !found || err != nil {
		t.Errorf("got %q, %t, %v", value, found, err)
	}
	_, _, err = service.Lookup(t.Context(), "3.11.0", "hash:/unapproved", "K", 0)
	if err == nil {
		t.Error("a refused table gives no error")
	}
}
