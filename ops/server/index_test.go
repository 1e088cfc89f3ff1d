package server

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"testing"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/opstest"
)

// TestAPI_IndexIsOwn ensures that no reply to a change has the index of another client's write, in its header or in its body. Each request
// is sent twice, so that the second changes nothing.
func TestAPI_IndexIsOwn(t *testing.T) {
	t.Parallel()
	node := opstest.NewNode(t, nil)
	r := serveLocal(t, node, nil).raw(t)
	r.wants(200, "", "PUT", "/v1/tables/theirs", "a 0\n")
	created := r.wants(200, "", "PUT", "/v1/tables/mine", "a 0\n").Get(api.IndexHeader)
	var backup bytes.Buffer
	if err := node.SaveSnapshot(t.Context(), &backup); err != nil {
		t.Fatal(err)
	}

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	theirsCh := make(chan []uint64, 1)
	go func() {
		var indexes []uint64
		for ctx.Err() == nil {
			op := fsm.Op{Kind: fsm.OpUpdate, Way: fsm.WayCommand, Table: "theirs", Key: []byte("a"), Value: fmt.Append(nil, len(indexes)+1)}
			if result, err := node.Apply(ctx, &fsm.Command{Body: &fsm.Write{Ops: []fsm.Op{op}}}); err == nil {
				indexes = append(indexes, result.Index)
			}
		}
		theirsCh <- indexes
	}()

	mine := map[uint64]string{}
	sendTwice := func(method, path, body string, requestHeader ...string) {
		for range 2 {
			status, reply, header := r.do(method, path, body, requestHeader...)
			inHeader, err := strconv.ParseUint(header.Get(api.IndexHeader), 10, 64)
			var inBody struct{ Index uint64 }
			if status != 200 || err != nil || json.Unmarshal([]byte(reply), &inBody) != nil {
				t.Fatalf("%s %s: %d %s, %v", method, path, status, reply, header)
			}
			if inBody.Index != 0 && inBody.Index != inHeader {
				t.Errorf("%s %s: index %d in the body, and %d in the header", method, path, inBody.Index, inHeader)
			}
			mine[inHeader] = method + " " + path
		}
	}
	for range 10 {
		sendTwice("PUT", "/v1/tables/mine", "a 1\n")
		sendTwice("POST", "/v1/tables/mine/restore?index="+created, "")
		sendTwice("PUT", "/v1/tables/mine/entries/a", `{"value":"2"}`)
		sendTwice("POST", "/v1/batch", `{"changes":[{"table":"mine","key":"a","value":"3"}]}`)
		sendTwice("POST", "/v1/apply?force", multipartFile("mine", "a 4\n"), "Content-Type", multipartType)
		sendTwice("PUT", "/v1/snapshot?table=mine&report=true", backup.String())
	}
	stop()
	theirs := <-theirsCh
	if len(theirs) == 0 {
		t.Fatal("no write of the other client has succeeded")
	}
	for _, index := range theirs {
		if request, isShared := mine[index]; isShared {
			t.Errorf("the reply to %s has the index %d of the other client", request, index)
		}
	}
}
