/**
 * An intrusive FIFO queue: the links are fields of the elements, so any element can be removed in constant time.
 *
 * Invariant: an element is in at most one queue, which its `queue` field points to.
 */
import { assert } from '../../base/assert.js';

/** The fields that an element needs. */
export interface Linked<Element extends Linked<Element>> {
  queue: LinkedQueue<Element> | undefined;
  previousInQueue: Element | undefined;
  nextInQueue: Element | undefined;
}

export class LinkedQueue<Element extends Linked<Element>> {
  #first: Element | undefined;
  #last: Element | undefined;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get first(): Element | undefined {
    return this.#first;
  }

  push(element: Element): void {
    assert(element.queue === undefined, 'element must not already be in a queue');
    element.queue = this;
    element.previousInQueue = this.#last;
    if (this.#last === undefined) this.#first = element;
    else this.#last.nextInQueue = element;
    this.#last = element;
    this.#size += 1;
  }

  remove(element: Element): void {
    assert(element.queue === this, 'element must be in this queue');
    if (element.previousInQueue === undefined) this.#first = element.nextInQueue;
    else element.previousInQueue.nextInQueue = element.nextInQueue;
    if (element.nextInQueue === undefined) this.#last = element.previousInQueue;
    else element.nextInQueue.previousInQueue = element.previousInQueue;
    element.queue = undefined;
    element.previousInQueue = undefined;
    element.nextInQueue = undefined;
    this.#size -= 1;
  }

  /** Moves an element to the end. */
  rotate(element: Element): void {
    this.remove(element);
    this.push(element);
  }
}
