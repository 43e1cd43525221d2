// Package feature lists every feature that changes stored data or messages between nodes, with the
// [katakv.FeatureLevel] that introduced it. Code that writes or sends something that older programs do not understand
// first compares the cluster's level with the feature's constant.
//
// Level 0 is the first release, whose log entries hold commands. A new feature gets a constant with the level of the
// next release: the first such feature raises [katakv.MaxFeatureLevel]. docs/formats.md names the commit of each level.
//
// # Concurrency
//
// The package has only constants.
package feature
