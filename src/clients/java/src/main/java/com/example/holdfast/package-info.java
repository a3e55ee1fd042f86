/** Locks, semaphores, leader election and run-once jobs. Start with {@link com.example.holdfast.Holdfast}. */
package com.example.holdfast;
