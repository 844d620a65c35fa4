//! Shared keys reproduce RFC 9497's test vectors, and wrong dealings and answers are refused.

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use voprf::Group;

use super::*;
use crate::blind::{KeyShare, SealingKey, key_threshold};
use crate::wire::v1::BlindYear;
use crate::wire::v3::Dealing;

/// RFC 9497, appendix A.1.2.
const KEY: &str = "e6f73f344b79b379f1a0dd37e07ff62e38d9f71345ce62ae3a9bc60b04ccd909";
const PUBLIC_KEY: &str = "c803e2cc6b05fc15064549b5920659ca4a77b2cca6f04f6b357009335476ad4e";
const BLIND: &str = "64d37aed22a27f5191de1c1d69fadb899d8862b58eb4220029e036ec4c1f6706";
/// Input, blinded element and output.
const VECTORS: [[&str; 3]; 2] = [
    [
        "00",
        "863f330cc1a1259ed5a5998a23acfd37fb4351a793a5b3c090b642ddc439b945",
        "b58cfbe118e0cb94d79b5fd6a6dafb98764dff49c14e1770b566e42402da1a7d\
         a4d8527693914139caee5bd03903af43a491351d23b430948dd50cde10d32b3c",
    ],
    [
        "5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a",
        "cc0b2a350101881d8a4cba4c80241d74fb7dcbfde4a61fde2f91443c2bf9ef0c",
        "8a9a2f3c7f085b65933594309041fc1898d42d0858e59f90814ae90571a6df60\
         356f4610bf816f27afdd84f47719e480906d27ecd994985890e5f539e7ea74b6",
    ],
];
const CONTEXT: &[u8] = b"round";

fn bytes(hex: &str) -> Vec<u8> {
    (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect()
}

fn element(hex: &str) -> [u8; 32] {
    bytes(hex).try_into().unwrap()
}

fn sealing(position: u8) -> SealingKey {
    SealingKey::from_seed(&[position; 32])
}

/// The RFC's key, as the only share of itself.
fn whole_key() -> Vec<KeyShare> {
    let secret = Zeroizing::new(Ristretto255::deserialize_scalar(&bytes(KEY)).unwrap());
    vec![KeyShare { commitment: Commitment(vec![element(PUBLIC_KEY)]), position: 0, secret }]
}

fn deal(share: Option<&KeyShare>, holders: u8, rng: &mut ChaCha8Rng) -> Dealing {
    let keys: Vec<_> = (0..holders).map(|position| sealing(position).public()).collect();
    Dealing::deal(share, &keys, CONTEXT, rng).unwrap()
}

fn reshare(old: &[KeyShare], holders: u8, rng: &mut ChaCha8Rng) -> Vec<KeyShare> {
    let dealers = old.iter().rev().take(old[0].commitment.threshold());
    let dealings: Vec<_> = dealers.map(|share| (share.position, deal(Some(share), holders, rng))).collect();
    let share = |position: u8| {
        let opened =
            dealings.iter().map(|(dealer, it)| (*dealer, it.open(position, &sealing(position), CONTEXT).unwrap()));
        KeyShare::combine(&opened.collect::<Vec<_>>()).unwrap()
    };
    (0..holders).map(share).collect()
}

fn evaluate(share: &KeyShare, rng: &mut ChaCha8Rng) -> PartialEvaluation {
    share.evaluate(&BlindYear { year: 2030, elements: VECTORS.map(|it| element(it[1])).to_vec() }, rng).unwrap()
}

fn asker(known: &Commitment) -> Answers {
    let mut answers = Answers::new(known.clone());
    for [input, blinded, _] in VECTORS {
        answers.clients.push(VoprfClient::deserialize(&[bytes(BLIND), bytes(blinded)].concat()).unwrap());
        answers.inputs.push(Zeroizing::new(bytes(input)));
    }
    answers
}

#[test]
fn exactly_the_threshold_reproduces_the_rfc_vectors_after_each_resharing() {
    let (mut shares, mut rng) = (whole_key(), ChaCha8Rng::seed_from_u64(1));
    for (holders, threshold) in [(3, 2), (7, 3), (4, 2), (2, 2)] {
        shares = reshare(&shares, holders, &mut rng);
        assert_eq!(shares[0].commitment.public_key(), Some(element(PUBLIC_KEY)));
        let evaluations: Vec<_> = shares.iter().map(|share| evaluate(share, &mut rng)).collect();
        for subset in (1..1_u32 << holders).filter(|subset| subset.count_ones() <= threshold) {
            let (mut answers, is_enough) = (asker(&shares[0].commitment), subset.count_ones() == threshold);
            for evaluation in evaluations.iter().filter(|it| subset & (1 << it.position) != 0) {
                answers.add(evaluation).unwrap();
            }
            assert_eq!((answers.missing() == 0, answers.outputs().is_some()), (is_enough, is_enough));
            for (index, [_, _, expected]) in VECTORS.into_iter().enumerate() {
                let output = answers.output(&answers.verified[&answers.known], index).unwrap();
                assert_eq!(bytes(expected) == output.as_slice(), is_enough, "{subset:b} of {holders}");
            }
        }
    }
    assert_eq!([2, 3, 4, 5, 6, 7].map(key_threshold), [2, 2, 2, 2, 2, 3]);
}

#[test]
fn wrong_answers_are_refused_and_sharings_are_not_mixed() {
    let mut rng = ChaCha8Rng::seed_from_u64(2);
    let old = reshare(&whole_key(), 3, &mut rng);
    let (new, mut answers) = (reshare(&old, 4, &mut rng), asker(&old[0].commitment));
    let lies: [fn(&mut PartialEvaluation); 5] = [
        |it| it.position = 1,
        |it| it.commitment.0.truncate(1),
        |it| it.commitment.0[1] = [0xFF; 32],
        |it| it.evaluated.elements.swap(0, 1),
        |it| it.evaluated.elements.truncate(1),
    ];
    for lie in lies {
        let mut answer = evaluate(&old[0], &mut rng);
        lie(&mut answer);
        assert_eq!(answers.add(&answer), Err(BlindError::Proof));
    }
    let foreign = deal(None, 3, &mut rng).open(0, &sealing(0), CONTEXT).unwrap();
    for (share, missing) in [(&foreign, 2), (&old[0], 1), (&old[0], 1), (&new[1], 1), (&new[3], 0)] {
        answers.add(&evaluate(share, &mut rng)).unwrap();
        assert_eq!(answers.missing(), missing);
    }
    assert_eq!(answers.outputs().unwrap()[0].to_vec(), bytes(VECTORS[0][2]));
}

#[test]
fn a_dealing_is_bound_to_its_secret_context_and_holders() {
    let mut rng = ChaCha8Rng::seed_from_u64(3);
    let (dealing, other) = (deal(None, 4, &mut rng), deal(None, 4, &mut rng));
    assert!(dealing.is_well_formed(4, CONTEXT));
    assert!(!dealing.is_well_formed(3, CONTEXT) && !dealing.is_well_formed(4, b"another dealer"));
    assert!(dealing.open(0, &sealing(1), CONTEXT).is_none());
    let unknown_secret = Dealing { commitment: other.commitment, ..dealing.clone() };
    assert!(!unknown_secret.is_well_formed(4, CONTEXT));
    let wrong_shares = Dealing { shares: other.shares, ..dealing };
    assert!(wrong_shares.open(0, &sealing(0), CONTEXT).is_none());
}
