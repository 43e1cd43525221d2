// Package containers builds both container images from their Dockerfiles, and tests them under podman. With
// KATAKV_ENGINE=docker, which `make docker-tests` sets, it uses Docker Engine instead.
//
// No image is pulled. The base image is made from the machine's static busybox. A third image, with real Redis and
// Valkey servers, stands in for the official ones. The engine keeps its storage in a temporary directory, and each
// container gets a network namespace that the test has made. Docker Engine runs once in each of those.
//
// The failover tests run Docker Compose against the engine's API, with the shipped Compose files and the manual's
// commands.
//
// # Concurrency
//
// Tests run in parallel. They share the images, which the first test builds.
package containers
