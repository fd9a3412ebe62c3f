// Package steadystate tests that a full cache keeps caching. It replays the commands of cache libraries in virtual
// time until the cache has turned over twenty times. No read may return an invalidated page, and the hit ratio of each
// application must stay within four points of exact LRU in the same memory.
//
// The method is described in tests/METHODS.md.
package steadystate
