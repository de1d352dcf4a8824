"""The parts of guide_histories.py."""
