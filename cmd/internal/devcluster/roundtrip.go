package devcluster

// Answering Postfix's proxymap requests is postraft's main job. The demo shows it with one round trip: it writes an alias on one node, and
// looks it up on another.

import (
	"context"
	"fmt"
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
