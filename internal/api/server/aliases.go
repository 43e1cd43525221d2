package server

import (
	"github.com/katakv/katakv/internal/api/server/clusterinfo"
	"github.com/katakv/katakv/internal/api/server/monitoring"
)

// Peer is [clusterinfo.Peer].
type Peer = clusterinfo.Peer

type (
	InfoSection    = monitoring.InfoSection
	InfoField      = monitoring.InfoField
	CommandFigures = monitoring.CommandFigures
)
