package server

import (
	"github.com/katakv/katakv/internal/api/server/clusterinfo"
)

// Peer is [clusterinfo.Peer].
type Peer = clusterinfo.Peer
