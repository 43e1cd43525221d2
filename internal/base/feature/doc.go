// Package feature names the feature levels. Code that writes or sends something that older programs do not understand
// compares the cluster's level with one of them first. [katakv.FeatureLevel] and docs/formats.md list what each adds.
//
// # Concurrency
//
// The package has only constants.
package feature
