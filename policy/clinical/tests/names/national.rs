//! Catalogues, orders and studies with national examination codes.

use tessera_clinical::catalogue::{COUNTY_STARTER, Catalogue, STARTER};
use tessera_clinical::facts::{Examination, ImageFacts};
use tessera_clinical::mapping::{Mapping, map_order, map_parts, map_study, with_national_code};

fn shown(mapping: &Mapping) -> String {
    match mapping {
        Mapping::Items(codes) => codes.join("+"),
        Mapping::Uncertain { doubt, .. } => doubt.name().to_owned(),
    }
}

#[test]
fn a_national_code_decides_unless_it_is_ambiguous_or_contradicted() {
    let catalogue = Catalogue::parse(COUNTY_STARTER).unwrap();
    let local = |text: &str| Ok::<_, ()>(["套餐九", "BB24ZYZZZ"].contains(&text).then(|| vec!["CT-HEAD".to_owned()]));
    for (code, name, expected) in [
        ("BW23ZYZZZ", "", "CT-CHEST"),
        ("ｂw23zyzzz", "", "CT-CHEST"),
        ("BW23ZYZZZ", "套餐三", "CT-CHEST"),
        ("BW2310ZZZ", "胸部CT,胶片费", "CT-CHEST-PC"),
        ("BQ38ZYZZZ", "膝关节MR平扫", "MR-KNEE-L"),
        ("BQ38ZYZZZ", "LEFT BQ38ZYZZZ", "MR-KNEE-L"),
        // The name says more.
        ("BW23ZYZZZ", "胸部低剂量CT平扫", "CT-CHEST-LD"),
        ("BW2310ZZZ", "胸部CT增强", "CT-CHEST-C"),
        ("BB04ZZZZ1", "胸部正侧位", "DX-CHEST-2V"),
        ("BQ3YZYZZZ", "左踝MR平扫", "MR-ANKLE-L"),
        // The name says something else.
        ("BQ38ZYZZZ", "右膝关节MR平扫", "conflict"),
        ("BQ38ZYZZZ", "RIGHT BQ38ZYZZZ", "conflict"),
        ("BQ08ZZZ00", "右膝关节正侧位DR", "conflict"),
        ("BW23ZYZZZ", "胸部CT增强", "conflict"),
        ("BW2310ZZZ", "胸部CT平扫", "conflict"),
        ("BW23ZYZZZ", "胸部MR", "conflict"),
        ("BW23ZYZZZ", "胸部能谱CT", "conflict"),
        ("BW23ZYZZZ", "胸部CT平扫,必要时增强", "conflict"),
        ("BR20ZYZZZ", "腰椎CT平扫", "conflict"),
        ("B020ZYZZZ", "岩尖CT平扫", "conflict"),
        ("B33RZWZZZ", "头颅MR平扫", "conflict"),
        // The code is not enough.
        ("BQ3YZYZZZ", "", "ambiguous"),
        ("BQ07ZZZ00", "", "ambiguous"),
        ("BP0KZZZZ0+BP0KZZZZA", "", "ambiguous ambiguous"),
        ("012301020010000", "", "no-match"),
        // Joined orders.
        ("BB04ZZZZ6;BB04ZZZZ1", "", "DX-CHEST-2V"),
        ("BQ37ZYZZZ/BQ38ZYZZZ", "", "MR-KNEE-B"),
        (",BW23ZYZZZ;;BF25ZYZZZ，数字影像服务费|头颅CT平扫", "", "CT-CHEST no-match CT-HEAD"),
        ("BW23ZYZZZ,取消", "", "ambiguous no-match"),
        ("BW23ZYZZZ", "胸部CT平扫,岩尖CT平扫", "CT-CHEST no-match"),
        ("BW23ZYZZZ,B020ZYZZZ", "胸部CT平扫", "CT-CHEST CT-HEAD"),
        ("BW23ZYZZZ,BQ38ZYZZZ", "胸部CT平扫,右膝关节MR平扫", "CT-CHEST conflict"),
        // The site's own mappings.
        ("BB24ZYZZZ", "", "CT-HEAD"),
        ("BW23ZYZZZ", "套餐九", "conflict"),
    ] {
        let text = with_national_code(&catalogue, name, code).unwrap_or_else(|| code.to_owned());
        let parts = map_parts(&catalogue, &text, local).unwrap();
        assert_eq!(Vec::from_iter(parts.iter().map(|it| shown(&it.1))).join(" "), expected, "{text}");
    }
}

#[test]
fn a_study_maps_by_its_national_code_if_nothing_contradicts_it() {
    let catalogue = Catalogue::parse(COUNTY_STARTER).unwrap();
    for (code, description, modality, expected) in [
        ("BW23ZYZZZ", "套餐三", "CT", "CT-CHEST"),
        ("BW23ZYZZZ", "BW23ZYZZZ", "CT", "CT-CHEST"),
        ("BW23ZYZZZ", "胸部低剂量CT平扫", "CT", "CT-CHEST-LD"),
        ("BW2310ZZZ", "套餐三", "CT", "conflict"),
        ("BQ38ZYZZZ", "右膝关节MR平扫", "MR", "conflict"),
        ("B020ZYZZZ", "岩尖CT平扫", "CT", "no-match"),
    ] {
        let image = ImageFacts {
            is_acquired_image: true,
            modality: modality.into(),
            study_description: description.into(),
            procedure_codes: vec![code.into()],
            ..ImageFacts::default()
        };
        assert_eq!(shown(&map_study(&catalogue, &Examination::of(&[image]), None)), expected, "{code} {description}");
    }
}

#[test]
fn the_wider_starter_set_keeps_the_earlier_items_and_agrees_with_its_codes() {
    let [earlier, wider] = [STARTER, COUNTY_STARTER].map(|it| Catalogue::parse(it).unwrap());
    assert!(COUNTY_STARTER.ends_with(&wider.to_text()));
    for item in earlier.items() {
        let kept = wider.item(&item.code).unwrap();
        assert_eq!((&kept.name, kept.validity_days, kept.price_fen), (&item.name, item.validity_days, item.price_fen));
    }
    // A regulator bounds the cost avoided by version 0's highest price, whatever the protocol.
    let highest = |catalogue: &Catalogue| catalogue.items().iter().map(|it| it.price_fen).max();
    assert_eq!(highest(&wider), highest(&earlier));
    for item in wider.items() {
        let coded = item.national_codes.iter().map(|it| format!("{} [{}]", item.name, it.join("+")));
        for text in coded.chain([format!("急诊{}", item.name), item.name_en.clone()]) {
            assert_eq!(shown(&map_order(&wider, &text)), item.code, "{text}");
        }
    }
}

#[test]
fn invalid_national_codes_are_refused_unless_an_earlier_release_published_them() {
    for (row, cause) in [
        ("胸部CT,CT,012301020010000", "not an examination code"),
        ("胸部CT,CT,BW23ZYZZZ+", "not an examination code"),
        ("头颅CT,CT,B030ZYZZZ", "not a code of the modality CT"),
        ("膝关节MR,MR,BQ37ZYZZZ|BQ38ZYZZZ", "needs an item with a side"),
        (format!("胸部CT,CT,{}", "BW23ZYZZZ|".repeat(33)).as_str(), "at most 32"),
    ] {
        let text = format!("code,days,name,modality,国家检查编码\nA,30,{row}");
        let error = Catalogue::parse(&text).unwrap_err();
        assert!(error.line == 2 && error.cause.contains(cause), "{row}: {error}");
        assert!(!Catalogue::parse_published(&text).unwrap().has_national_codes());
    }
}
